//! The benchmark's load, through this driver or redis-rs. `test/drivers/toolchain.ts` describes what it does.

use std::error::Error;
use std::time::{Duration, Instant};

use redis::AsyncCommands;
use redis::aio::MultiplexedConnection;
use redis::cluster::ClusterClient;
use redis::cluster_async::ClusterConnection;

const USAGE: &str = "usage: driver|redis|redis-cluster URL CALLERS SECONDS CLIENTS";
const KEYS: u64 = 10_000;
const VALUE: &[u8] = &[b'v'; 100];

#[derive(Clone)]
enum Store {
    Driver(envelopedb::Client),
    Redis(MultiplexedConnection),
    RedisCluster(ClusterConnection),
}

impl Store {
    async fn connect(kind: &str, url: &str) -> Result<Self, Box<dyn Error>> {
        Ok(match kind {
            "driver" => Self::Driver(envelopedb::Client::connect(url).await?),
            "redis" => Self::Redis(redis::Client::open(url)?.get_multiplexed_async_connection().await?),
            "redis-cluster" => Self::RedisCluster(ClusterClient::new([url])?.get_async_connection().await?),
            _ => return Err(USAGE.into()),
        })
    }

    async fn write(&mut self, key: &str) -> bool {
        match self {
            Self::Driver(client) => client.put(key, VALUE).await.is_ok(),
            Self::Redis(client) => client.set::<_, _, ()>(key, VALUE).await.is_ok(),
            Self::RedisCluster(client) => client.set::<_, _, ()>(key, VALUE).await.is_ok(),
        }
    }

    async fn read(&mut self, key: &str) -> bool {
        match self {
            Self::Driver(client) => client.get(key).await.is_ok(),
            Self::Redis(client) => client.get::<_, Option<Vec<u8>>>(key).await.is_ok(),
            Self::RedisCluster(client) => client.get::<_, Option<Vec<u8>>>(key).await.is_ok(),
        }
    }
}

#[derive(Default)]
struct Report {
    operations: u64,
    errors: u64,
    longest: Duration,
}

async fn caller(mut store: Store, mut random: u64, end: Instant) -> Report {
    let mut report = Report::default();
    let mut now = Instant::now();
    while now < end {
        // Knuth's linear congruential generator.
        random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        let key = format!("key:{}", (random >> 33) % KEYS);
        let is_write = (report.operations + report.errors) % 2 == 0;
        let succeeded = if is_write { store.write(&key).await } else { store.read(&key).await };
        *if succeeded { &mut report.operations } else { &mut report.errors } += 1;
        let began = std::mem::replace(&mut now, Instant::now());
        report.longest = report.longest.max(now - began);
    }
    report
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [kind, url, callers, seconds, clients] = arguments.as_slice() else { return Err(USAGE.into()) };
    let mut stores = Vec::new();
    for _ in 0..clients.parse()? {
        stores.push(Store::connect(kind, url).await?);
    }
    println!("ready");
    std::io::stdin().read_line(&mut String::new())?;

    let start = Instant::now();
    let end = start + Duration::from_secs_f64(seconds.parse()?);
    let callers = (0..callers.parse()?).zip(stores.iter().cycle());
    let tasks: Vec<_> = callers.map(|(seed, store)| tokio::spawn(caller(store.clone(), seed, end))).collect();
    let (mut operations, mut errors, mut longest) = (0, 0, Duration::ZERO);
    for task in tasks {
        let report = task.await?;
        operations += report.operations;
        errors += report.errors;
        longest = longest.max(report.longest);
    }
    let (seconds, longest_ms) = (start.elapsed().as_secs_f64(), longest.as_secs_f64() * 1000.0);
    println!(r#"{{"operations":{operations},"errors":{errors},"seconds":{seconds},"longestMs":{longest_ms}}}"#);
    for store in stores {
        if let Store::Driver(client) = store {
            client.close().await;
        }
    }
    Ok(())
}
