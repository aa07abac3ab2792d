//! JSON documents and their parts, converted with serde.

use bytes::Bytes;
use serde::{Serialize, de::DeserializeOwned};

use crate::proto::{self, operation::Kind};
use crate::{Client, Error, Result, owned};

pub(crate) fn to_json(value: &(impl Serialize + ?Sized)) -> Result<Bytes> {
    serde_json::to_vec(value).map(Bytes::from).map_err(|error| Error::invalid(format!("cannot write JSON: {error}")))
}

impl Client {
    /// Returns a part of the key's document, or `None` if the key is missing. Paths look like `items[0].price`, and
    /// `$` is the whole document. A part that is missing or is no `T` is [`Invalid`](crate::Code::Invalid).
    pub async fn json_get<T: DeserializeOwned>(&self, key: impl AsRef<[u8]>, path: &str) -> Result<Option<T>> {
        let result = self.operate(owned(key), Kind::JsonGet(proto::JsonGet { path: path.into() })).await?;
        let parsed = result.ok.then(|| serde_json::from_slice(&result.value)).transpose();
        parsed.map_err(|error| Error::invalid(format!("the stored JSON does not suit the type: {error}")))
    }

    /// Sets a part of the key's document, or with the path `$` all of it.
    pub async fn json_set(&self, key: impl AsRef<[u8]>, path: &str, value: &(impl Serialize + ?Sized)) -> Result<()> {
        let set = proto::JsonSet { path: path.into(), json: to_json(value)? };
        self.operate(owned(key), Kind::JsonSet(set)).await.map(drop)
    }

    /// Deletes a part of the key's document, and returns whether it existed.
    pub async fn json_delete(&self, key: impl AsRef<[u8]>, path: &str) -> Result<bool> {
        Ok(self.operate(owned(key), Kind::JsonDelete(proto::JsonDelete { path: path.into() })).await?.ok)
    }
}
