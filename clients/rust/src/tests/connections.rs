//! Connecting, routing, broken connections and closing.

use tokio::runtime::Handle;

use super::fake::*;
use crate::proto::{ErrorCode, request, response::Body};
use crate::transport::Dialer;
use crate::url::Url;
use crate::{Client, Code};

fn get(client: &Client) -> tokio::task::JoinHandle<crate::Result<Option<crate::Bytes>>> {
    spawn(client, |db| async move { db.get("k").await })
}

#[tokio::test]
async fn passes_over_silent_and_broken_addresses_of_a_name() {
    let [silent, broken, node] = Node::cluster().await;
    let targets = [&silent, &broken, &node].map(|one| format!("127.0.0.1:{}", one.port()).parse().unwrap());
    let dialer = Dialer::new(&mut Url::parse(&node.url()).unwrap(), String::new()).await.unwrap();
    let breaking = async { drop(broken.accept().await) };
    let (dialled, (), _peer) = tokio::join!(dialer.dial_first("name", targets.to_vec()), breaking, node.welcome());
    assert_eq!(dialled.unwrap().1.node_id, 3);
}

#[tokio::test]
async fn refuses_a_server_that_is_not_envelopedb() {
    let node = Node::new(1).await;
    let url = node.url();
    let (result, ()) = tokio::join!(Client::connect(&url), async { node.accept().await.write(b"-E").await });
    assert_eq!(outcome(result), (Code::Protocol, false));
}

#[tokio::test]
async fn connecting_fails_once_every_address_has_failed() {
    let [silent, closing] = Node::cluster().await;
    let url = format!("envelopedb://127.0.0.1:{},127.0.0.1:{}", silent.port(), closing.port());
    let refusals = async {
        loop {
            closing.accept().await;
        }
    };
    let error = tokio::select! {
        result = Client::connect(&url) => result.unwrap_err(),
        () = refusals => unreachable!(),
    };
    assert_eq!(error.code(), Code::Connection);
    assert!(error.message().contains("no answer within 3s") && error.message().contains("closed"), "{error}");
}

#[tokio::test]
async fn fails_waiting_calls_when_the_login_is_refused_and_recovers_later() {
    let (node, db, peer) = start().await;
    drop(peer);
    let call = get(&db);
    node.refuse(ErrorCode::Overloaded).await;
    node.refuse(ErrorCode::Unauthenticated).await;
    assert_eq!(outcome(call.await.unwrap()), (Code::Unauthenticated, false));
    let call = get(&db);
    node.welcome().await.answer(missing()).await;
    assert_eq!(call.await.unwrap(), Ok(None));
}

#[tokio::test]
async fn pings_a_silent_node_and_then_gives_the_connection_up() {
    let (node, db, mut peer) = start().await;
    let call = get(&db);
    assert!(matches!(peer.frame().await.unwrap().body, Some(request::Body::Operation(_))));
    assert!(matches!(peer.frame().await.unwrap().body, Some(request::Body::Ping(_))));
    assert_eq!(peer.frame().await, None);
    node.welcome().await.answer(missing()).await;
    assert_eq!(call.await.unwrap(), Ok(None));
}

#[tokio::test]
async fn replaces_a_connection_after_an_oversized_or_malformed_frame() {
    let (node, db, mut peer) = start().await;
    let call = get(&db);
    for frame in [&[2, 0, 0, 1][..], &[0, 0, 0, 1, 0xff]] {
        peer.request().await;
        peer.write(frame).await;
        assert_eq!(peer.frame().await, None);
        peer = node.welcome().await;
    }
    // An unknown id and an unknown body do no harm.
    peer.send(999, missing()).await;
    peer.write(&[0, 0, 0, 3, 0xfa, 0x07, 0]).await;
    peer.answer(found("v", 1)).await;
    assert_eq!(call.await.unwrap().unwrap().unwrap(), "v");
}

#[tokio::test]
async fn follows_the_map_to_the_leader_and_avoids_a_node_that_failed() {
    let [one, mut two] = Node::cluster().await;
    let (db, mut first) = one.connect().await;
    let call = get(&db);
    let mut map = one.map.clone();
    map.shards[0].leader = 2;
    let id = first.request().await.id;
    first.send(0, Body::ShardMap(map.clone())).await;
    first.send(id, missing()).await;
    call.await.unwrap().unwrap();

    // Until the leader's connection is open, another node serves.
    let call = get(&db);
    first.answer(missing()).await;
    call.await.unwrap().unwrap();
    two.map = map;
    let mut second = two.welcome().await;
    db.caller.pool.connection_to(2).await.unwrap();

    let call = get(&db);
    second.answer(error(ErrorCode::Unavailable)).await;
    first.answer(missing()).await;
    call.await.unwrap().unwrap();
}

#[tokio::test]
async fn refuses_another_cluster_at_an_address_of_the_map_but_trusts_the_url() {
    let [mut one, mut two] = Node::cluster().await;
    let (db, first) = one.connect().await;
    (one.identity, two.identity) = (1, 2);
    drop(first);
    let call = get(&db);
    assert_eq!(two.welcome().await.next().await, None);
    one.welcome().await.answer(missing()).await;
    assert_eq!(call.await.unwrap(), Ok(None));
}

#[tokio::test]
async fn reaches_a_third_node_when_two_keep_failing() {
    let [one, two, three] = Node::cluster().await;
    let (db, first) = one.connect().await;
    let (connection, second) = tokio::join!(db.caller.pool.connection_to(2), two.welcome());
    connection.unwrap();
    for mut peer in [first, second] {
        tokio::spawn(async move {
            while let Some(request) = peer.next().await {
                peer.send(request.id, error(ErrorCode::Unavailable)).await;
            }
        });
    }
    let call = get(&db);
    let mut third = three.welcome().await;
    third.answer(missing()).await;
    assert_eq!(call.await.unwrap(), Ok(None));
}

#[tokio::test]
async fn keeps_one_connection_to_a_node_with_two_addresses() {
    let (one, alias) = (Node::new(1).await, Node::new(1).await);
    let url = format!("{},127.0.0.1:{}", one.url(), alias.port());
    let (db, _peer) = tokio::join!(Client::connect(&url), one.welcome());
    assert_eq!(alias.welcome().await.next().await, None);
    db.unwrap().close().await;
}

#[tokio::test]
async fn closing_fails_the_calls_in_flight_and_leaves_nothing_behind() {
    let (_node, db, mut peer) = start().await;
    let write = spawn(&db, |db| async move { db.put("k", "v").await });
    peer.open_session(7).await;
    peer.request().await;
    let read = get(&db);
    peer.request().await;
    // The node does not answer this either.
    let (_, _, last) = tokio::join!(db.close(), db.close(), peer.request());
    assert!(matches!(last.body, Some(request::Body::CloseSession(close)) if close.session == 7));
    assert_eq!(outcome(write.await.unwrap()), (Code::Closed, true));
    assert_eq!(outcome(read.await.unwrap()), (Code::Closed, false));
    assert_eq!(outcome(db.put("k", "v").await), (Code::Closed, false));
    assert_eq!(Handle::current().metrics().num_alive_tasks(), 0);
    while peer.frame().await.is_some() {}
}

#[tokio::test]
async fn closing_ends_a_call_that_waits_for_a_connection() {
    let (node, db, peer) = start().await;
    drop(peer);
    let call = get(&db);
    let mut dialled = node.accept().await;
    db.close().await;
    assert_eq!(outcome(call.await.unwrap()), (Code::Closed, false));
    assert_eq!(dialled.frame().await, None);
}

#[tokio::test]
async fn dropping_the_last_clone_closes_the_client() {
    let (_node, db, mut peer) = start().await;
    drop(db);
    assert_eq!(peer.next().await, None);
}
