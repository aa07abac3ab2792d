//! Publishes messages and follows channels.

use bytes::Bytes;
use tokio::time::timeout_at;

use crate::caller::Retry;
use crate::proto::{self, request, response::Body};
use crate::stream::{Responses, Source};
use crate::{Client, Error, Items, Result, owned, replies};

/// What a subscription reports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// Somebody has published a message.
    Published {
        /// Its channel, also if a pattern has matched it.
        channel: Bytes,
        /// The message.
        payload: Bytes,
    },
    /// The subscription was interrupted and runs again. Messages may have been lost.
    Gap,
}

struct Subscriber {
    responses: Responses,
    request: request::Body,
}

impl Source for Subscriber {
    type Item = Message;

    async fn fetch(&mut self) -> Result<Option<Vec<Message>>> {
        let body = self.responses.next(&self.request, &mut Retry::new(None)).await?;
        let Body::Messages(proto::Messages { messages }) = body else { return Err(Error::unexpected()) };
        // Only the first response of an attempt is empty.
        if messages.is_empty() {
            return Ok(Some(vec![Message::Gap]));
        }
        let published = |proto::ChannelMessage { channel, payload }| Message::Published { channel, payload };
        Ok(Some(messages.into_iter().map(published).collect()))
    }
}

impl Client {
    /// Sends a message to the channel's subscribers, and returns their number. Buckets share channels.
    pub async fn publish(&self, channel: impl AsRef<[u8]>, payload: impl AsRef<[u8]>) -> Result<i64> {
        self.command([owned("PUBLISH"), owned(channel), owned(payload)]).await.map(replies::integer)
    }

    /// Streams the messages of these channels, from now on. The timeout applies to this call. The subscription
    /// itself outlasts any failure of the cluster.
    pub async fn subscribe(&self, channels: impl IntoIterator<Item = impl AsRef<[u8]>>) -> Result<Items<Message>> {
        let channels = channels.into_iter().map(owned).collect();
        self.follow_channels(proto::Subscribe { channels, patterns: false }).await
    }

    /// Like [`subscribe`](Self::subscribe), for the channels that match these glob patterns.
    pub async fn subscribe_patterns(
        &self,
        patterns: impl IntoIterator<Item = impl AsRef<[u8]>>,
    ) -> Result<Items<Message>> {
        let channels = patterns.into_iter().map(owned).collect();
        self.follow_channels(proto::Subscribe { channels, patterns: true }).await
    }

    async fn follow_channels(&self, subscribe: proto::Subscribe) -> Result<Items<Message>> {
        let request = request::Body::Subscribe(subscribe);
        let (mut responses, mut retry) = (Responses::new(self.clone()), Retry::new(None));
        let first = timeout_at(self.deadline(), responses.next(&request, &mut retry)).await;
        first.map_err(|_| retry.timeout(&self.caller.pool))??;
        Ok(Items::new(Vec::new(), Subscriber { responses, request }))
    }
}
