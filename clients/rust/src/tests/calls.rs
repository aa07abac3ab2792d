//! Retries, sessions, timeouts and cancellation of single calls and transactions.

use std::time::Duration;

use super::fake::*;
use crate::proto::{ErrorCode, Once, request};
use crate::{Client, Code, Error};

fn increment(client: &Client) -> tokio::task::JoinHandle<crate::Result<i64>> {
    spawn(client, |db| async move { db.increment("k", 1).await })
}

fn once(session: u64, lane: u32, number: u64, repeated: bool) -> Option<Once> {
    Some(Once { session, lane, number, repeated })
}

#[tokio::test]
async fn repeats_a_write_whose_reply_was_lost_with_the_same_once() {
    let (node, db, mut peer) = start().await;
    let call = increment(&db);
    assert_eq!(peer.open_session(7).await.once, once(0, 0, 1, false));
    let first = peer.request().await;
    assert_eq!(first.once, once(7, 0, 1, false));
    drop(peer);
    let second = node.welcome().await.answer(number(5)).await;
    assert_eq!(second.once, once(7, 0, 1, true));
    assert!(second.timeout_ms < first.timeout_ms && first.timeout_ms <= 30_000);
    assert_eq!(call.await.unwrap(), Ok(5));
}

#[tokio::test]
async fn sets_repeated_from_the_first_attempt_in_doubt() {
    let (_node, db, mut peer) = start().await;
    let call = increment(&db);
    let unavailable = || error(ErrorCode::Unavailable);
    let mut repeated = Vec::new();
    for answer in [unavailable(), doubt(ErrorCode::UnknownOutcome, true), unavailable(), error(ErrorCode::WrongType)] {
        repeated.push(peer.answer(answer).await.once.unwrap().repeated);
    }
    assert_eq!(repeated, [false, false, true, true]);
    assert_eq!(outcome(call.await.unwrap()), (Code::WrongType, false));
}

#[tokio::test]
async fn keeps_the_session_of_an_attempt_in_doubt_and_fails_if_it_has_expired() {
    let (_node, db, mut peer) = start().await;
    let doubtful = increment(&db);
    peer.open_session(7).await;
    let held = peer.request().await;
    let other = increment(&db);
    peer.open_session(8).await;
    assert_eq!(peer.answer(number(1)).await.once, once(8, 1, 2, false));
    other.await.unwrap().unwrap();
    peer.send(held.id, doubt(ErrorCode::UnknownOutcome, true)).await;
    assert_eq!(peer.answer(doubt(ErrorCode::NoSession, false)).await.once, once(7, 0, 1, true));
    assert_eq!(outcome(doubtful.await.unwrap()), (Code::NoSession, true));
}

#[tokio::test]
async fn clears_repeated_when_no_session_says_that_nothing_was_applied() {
    let (_node, db, mut peer) = start().await;
    let call = increment(&db);
    peer.answer(doubt(ErrorCode::UnknownOutcome, true)).await;
    assert_eq!(peer.open_session(7).await.once, once(0, 0, 1, true));
    assert_eq!(peer.answer(error(ErrorCode::Invalid)).await.once, once(7, 0, 1, false));
    assert_eq!(outcome(call.await.unwrap()), (Code::Invalid, false));
}

#[tokio::test]
async fn opens_one_session_for_ten_thousand_callers_and_answers_them_in_any_order() {
    let (_node, db, mut peer) = start().await;
    let db = db.with_timeout(Duration::MAX);
    let calls: Vec<_> = (0..10_000).map(|_| increment(&db)).collect();
    let mut requests = Vec::new();
    for _ in &calls {
        requests.push(peer.request().await);
    }
    for request in requests.drain(..) {
        peer.send(request.id, error(ErrorCode::NoSession)).await;
    }
    assert!(matches!(peer.answer(number(7)).await.body, Some(request::Body::OpenSession(_))));
    for _ in &calls {
        requests.push(peer.request().await);
    }
    for request in requests.iter().rev() {
        let once = request.once.unwrap();
        assert_eq!(once.session, 7);
        peer.send(request.id, number(once.lane.into())).await;
    }
    for (lane, call) in (0..).zip(calls) {
        assert_eq!(call.await.unwrap(), Ok(lane));
    }
}

#[tokio::test]
async fn dropping_a_call_cancels_it_and_frees_its_lane() {
    let (_node, db, mut peer) = start().await;
    let call = increment(&db);
    let id = peer.request().await.id;
    call.abort();
    let cancel = peer.request().await;
    assert!(cancel.id == id && matches!(cancel.body, Some(request::Body::Cancel(_))));
    peer.send(id, number(1)).await;
    let call = increment(&db);
    assert_eq!(peer.answer(number(2)).await.once, once(0, 0, 2, false));
    assert_eq!(call.await.unwrap(), Ok(2));
}

#[tokio::test]
async fn a_timeout_is_in_doubt_only_for_a_write_that_was_sent() {
    let (_node, db, mut peer) = start().await;
    let quick = db.with_timeout(Duration::from_millis(500));
    assert_eq!(outcome(db.with_timeout(Duration::ZERO).put("k", "v").await), (Code::Timeout, false));
    let (write, read) = tokio::join!(quick.increment("k", 1), quick.get("k"));
    assert_eq!((outcome(write), outcome(read)), ((Code::Timeout, true), (Code::Timeout, false)));
    assert_eq!(peer.request().await.once, once(0, 0, 2, false));
}

#[tokio::test]
async fn a_timeout_names_the_last_failure() {
    let (node, db, peer) = start().await;
    drop(peer);
    let error = db.with_timeout(Duration::from_secs(1)).get("k").await.unwrap_err();
    assert_eq!(error.code(), Code::Timeout);
    assert!(error.message().contains(&format!("127.0.0.1:{}", node.port())), "{error}");
}

#[tokio::test]
async fn refuses_an_oversized_request_and_keeps_the_connection() {
    let (_node, db, mut peer) = start().await;
    assert_eq!(outcome(db.put("k", vec![0; REQUEST_BYTES_MAX]).await), (Code::Invalid, false));
    // Each of these is larger than the room for unsent bytes.
    let put = || spawn(&db, |db| async move { db.put("k", vec![0; REQUEST_BYTES_MAX - 100]).await });
    for call in [put(), put()] {
        peer.answer(found("", 3)).await;
        assert_eq!(call.await.unwrap(), Ok(3));
    }
}

#[tokio::test]
async fn reports_an_answer_of_the_wrong_kind() {
    let (_node, db, mut peer) = start().await;
    let call = increment(&db);
    peer.answer(committed(true)).await;
    assert_eq!(outcome(call.await.unwrap()), (Code::Protocol, true));
}

#[tokio::test]
async fn runs_a_failed_callback_again_if_its_reads_did_not_fit_together() {
    let (_node, db, mut peer) = start().await;
    let call = spawn(&db, |db| async move {
        db.transaction(|transaction| async move {
            transaction.get("a").await?;
            assert_eq!(transaction.bucket("default").get("a").await?.unwrap(), "1");
            transaction.get("b").await?;
            transaction.put("c", "3");
            Err::<(), _>(Error::invalid("the callback's"))
        })
        .await
    });
    for holds in [false, true] {
        peer.answer(found("1", 5)).await;
        peer.answer(missing()).await;
        let Some(request::Body::Transaction(sent)) = peer.answer(committed(holds)).await.body else { panic!() };
        assert_eq!((sent.guards.len(), sent.success.len()), (2, 0));
    }
    assert_eq!(call.await.unwrap().unwrap_err().message(), "the callback's");
}
