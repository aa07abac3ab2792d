//! The conformance agent: runs the calls on standard input through the driver. See `clients/conformance/README.md`.

mod calls;
#[rustfmt::skip]
mod collections;
mod shapes;
mod wire;

use std::io::stdin;
use std::sync::Arc;
use std::time::Duration;

use serde_json::json;

use calls::Agent;
use wire::{Call, Failure};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let runtime = tokio::runtime::Runtime::new()?;
    let agent = Arc::new(Agent::default());
    for line in stdin().lines() {
        let call: Call = serde_json::from_str(&line?)?;
        let agent = agent.clone();
        runtime.spawn(async move {
            let patience = call.cancel_after_ms.map_or(Duration::MAX, Duration::from_millis);
            let result = tokio::time::timeout(patience, agent.run(&call)).await;
            let line = match result.unwrap_or(Err(Failure::Own("CANCELLED"))) {
                Ok(result) => json!({ "id": call.id, "result": result }),
                Err(failure) => json!({ "id": call.id, "error": failure.to_json() }),
            };
            println!("{line}");
        });
    }
    Ok(())
}
