//! Scans, feeds and observers: credits, resuming and cancelling.

use super::fake::*;
use crate::proto::{self, ChangeType, ErrorCode, request, response::Body};
use crate::{Code, Scan};

fn page(keys: &[&'static str], next: Option<&'static str>) -> Body {
    let entries = keys.iter().map(|&key| proto::Entry { key: key.into(), value: None }).collect();
    Body::Page(proto::Page { entries, next: next.map(Into::into) })
}

fn changes(keys: &[&'static str], position: &str) -> Body {
    let change =
        |&key: &&'static str| proto::Change { r#type: ChangeType::Put.into(), key: key.into(), ..Default::default() };
    Body::Changes(proto::Changes { changes: keys.iter().map(change).collect(), position: position.into() })
}

fn position(request: proto::Request) -> String {
    let Some(request::Body::Feed(feed)) = request.body else { panic!("not a feed: {request:?}") };
    feed.position
}

#[tokio::test]
async fn a_scan_resumes_from_its_last_page_with_the_rest_of_its_limit() {
    for (scan, first, end) in [(Scan::all(), "n", None), (Scan::all().reverse(), "", Some("n".into()))] {
        let (node, db, mut peer) = start().await;
        let call = spawn(&db, |db| async move {
            let (mut items, mut keys) = (db.scan_keys(scan.limit(5)), Vec::new());
            while let Some(key) = items.try_next().await.unwrap() {
                keys.push(key);
            }
            keys
        });
        peer.answer(page(&["1", "2"], Some("n"))).await;
        assert!(matches!(peer.request().await.body, Some(request::Body::Credit(credit)) if credit.responses == 1));
        drop(peer);
        let resumed = node.welcome().await.answer(page(&["3"], None)).await;
        let Some(request::Body::Scan(rest)) = resumed.body else { panic!() };
        assert_eq!((rest.start, rest.end, rest.limit), (first.into(), end, 3));
        assert_eq!(call.await.unwrap(), ["1", "2", "3"]);
    }
}

#[tokio::test]
async fn dropping_a_scan_cancels_it_without_a_credit_for_an_unfinished_page() {
    let (_node, db, mut peer) = start().await;
    assert_eq!(db.scan(Scan::all().limit(0)).try_next().await, Ok(None));
    let call = spawn(&db, |db| async move { db.scan(Scan::all()).try_next().await });
    let id = peer.answer(page(&["1", "2"], Some("3"))).await.id;
    call.await.unwrap().unwrap();
    let cancel = peer.request().await;
    assert!(cancel.id == id && matches!(cancel.body, Some(request::Body::Cancel(_))));
}

#[tokio::test]
async fn a_feed_resumes_and_gives_the_new_position_to_the_last_change_only() {
    let (node, db, mut peer) = start().await;
    let call = spawn(&db, |db| async move {
        let mut feed = db.feed("").await.unwrap();
        let mut positions = vec![feed.position().to_owned()];
        for _ in 0..2 {
            positions.push(feed.try_next().await.unwrap().unwrap().position);
        }
        positions
    });
    let id = peer.answer(changes(&[], "p1")).await.id;
    peer.send(id, changes(&[], "p2")).await;
    for _credit in 0..2 {
        peer.request().await;
    }
    drop(peer);
    assert_eq!(position(node.welcome().await.answer(changes(&["a", "b"], "p3")).await), "p2");
    assert_eq!(call.await.unwrap(), ["p1", "p2", "p3"]);
}

#[tokio::test]
async fn an_expired_feed_tries_each_other_node_once() {
    let [one, two] = Node::cluster().await;
    let (db, mut first) = one.connect().await;
    let open = || spawn(&db, |db| async move { db.feed_from("", "old").await });
    let call = open();
    first.answer(error(ErrorCode::FeedExpired)).await;
    let mut second = two.welcome().await;
    second.answer(error(ErrorCode::FeedExpired)).await;
    assert_eq!(outcome(call.await.unwrap()), (Code::FeedExpired, false));

    let call = open();
    first.answer(error(ErrorCode::FeedExpired)).await;
    assert_eq!(position(second.answer(changes(&["a"], "new")).await), "old");
    let mut feed = call.await.unwrap().unwrap();
    assert_eq!(feed.position(), "old");
    assert_eq!(feed.try_next().await.unwrap().unwrap().key, "a");
    db.close().await;
    assert_eq!(outcome(feed.try_next().await), (Code::Closed, false));
    assert_eq!(feed.try_next().await, Ok(None));
}

#[tokio::test]
async fn an_observer_skips_renewals() {
    let (_node, db, mut peer) = start().await;
    let call = spawn(&db, |db| async move {
        let mut leaders = db.observe("e");
        [leaders.try_next().await.unwrap(), leaders.try_next().await.unwrap()]
    });
    for revision in [1, 2] {
        peer.answer(found("0123456789abcdef0123456789abcdef ada", revision)).await;
    }
    assert!(matches!(peer.answer(missing()).await.body, Some(request::Body::AwaitChange(wait)) if wait.revision == 2));
    assert_eq!(call.await.unwrap(), [Some(Some("ada".into())), Some(None)]);
}
