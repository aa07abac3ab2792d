//! Calls that an earlier node does not know.

use std::time::Duration;

use super::fake::*;
use crate::proto::ErrorCode;
use crate::{Client, Code, Result};

const KINDS: [&str; 4] = ["wait", "subscription", "revision", "edit"];

async fn call(db: Client, kind: &str) -> Result<()> {
    match kind {
        "wait" => db.list("q").wait_pop_front(Duration::from_millis(1)).await.map(drop),
        "subscription" => db.subscribe(["c"]).await.map(drop),
        "revision" => db.transaction(|tx| async move { tx.list("q").size().await.map(drop) }).await,
        _ => {
            db.transaction(|tx| async move {
                tx.list("q").push_back(["a"]);
                Ok(())
            })
            .await
        }
    }
}

#[tokio::test]
async fn sends_a_call_only_to_a_node_with_its_feature() {
    for kind in KINDS {
        let [mut earlier, later] = Node::cluster().await;
        earlier.features.clear();
        let (db, mut leader) = earlier.connect().await;
        spawn(&db, |db| call(db, kind));
        let repeats = async {
            let mut peer = later.welcome().await;
            peer.answer(error(ErrorCode::Unavailable)).await;
            peer.request().await;
        };
        tokio::select! {
            request = leader.request() => panic!("the earlier node got {request:?}"),
            () = repeats => {}
        }
    }
}

#[tokio::test]
async fn times_out_unsent_while_no_node_has_the_feature() {
    let mut node = Node::new(1).await;
    node.features.clear();
    let (db, mut peer) = node.connect().await;
    for kind in KINDS {
        let error = tokio::select! {
            request = peer.request() => panic!("the node got {request:?}"),
            result = call(db.with_timeout(Duration::from_millis(50)), kind) => result.unwrap_err(),
        };
        assert_eq!((error.code(), error.may_have_applied()), (Code::Timeout, false));
        assert!(error.message().contains("no connected node has the feature"), "{kind}: {error}");
    }
}
