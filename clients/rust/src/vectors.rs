//! Vector sets, and the search for the nearest vectors in a set or an index.

use bytes::Bytes;
use serde::Serialize;

use crate::json::to_json;
use crate::proto::{self, operation::Kind, request, response::Body, vector_search::Source};
use crate::{Client, Error, Result, owned};

/// Where and how [`Client::vector_search`] searches.
#[derive(Clone, Debug)]
#[must_use]
pub struct Search(proto::VectorSearch);

impl Search {
    /// Searches the vector set at this key.
    pub fn set(key: impl AsRef<[u8]>) -> Self {
        Self::of(Source::Key(owned(key)))
    }

    /// Searches an index that `VINDEX CREATE` made.
    pub fn index(name: &str) -> Self {
        Self::of(Source::Index(name.into()))
    }

    fn of(source: Source) -> Self {
        Self(proto::VectorSearch { source: Some(source), count: 10, ..Default::default() })
    }

    /// The most hits: at least 1, and 10 by default.
    pub fn count(self, count: u32) -> Self {
        Self(proto::VectorSearch { count, ..self.0 })
    }

    /// Only finds what an expression such as `.year > 1990` accepts.
    pub fn filter(self, expression: &str) -> Self {
        Self(proto::VectorSearch { filter: expression.into(), ..self.0 })
    }

    /// The number of candidates. More are slower and miss less.
    pub fn effort(self, effort: u32) -> Self {
        Self(proto::VectorSearch { effort, ..self.0 })
    }

    /// Compares the query with every vector.
    pub fn exact(self) -> Self {
        Self(proto::VectorSearch { exact: true, ..self.0 })
    }
}

/// A result of [`Client::vector_search`].
#[derive(Clone, Debug, PartialEq)]
pub struct Hit {
    /// The element of a set, or the key in an index.
    pub name: Bytes,
    /// How near it is, as `VSIM` or `VSEARCH` reports it.
    pub score: f64,
    /// The element's attributes, or the key's value.
    pub value: Bytes,
}

impl Client {
    /// Adds an element to the vector set at the key, and returns whether it is new.
    pub async fn vector_add(&self, key: impl AsRef<[u8]>, element: impl AsRef<[u8]>, vector: &[f32]) -> Result<bool> {
        let add = proto::VectorAdd { element: owned(element), vector: vector.into(), attributes: Bytes::new() };
        Ok(self.operate(owned(key), Kind::VectorAdd(add)).await?.ok)
    }

    /// Like [`vector_add`](Self::vector_add), with a JSON object for filters to test.
    pub async fn vector_add_with(
        &self,
        key: impl AsRef<[u8]>,
        element: impl AsRef<[u8]>,
        vector: &[f32],
        attributes: &(impl Serialize + ?Sized),
    ) -> Result<bool> {
        let add = proto::VectorAdd { element: owned(element), vector: vector.into(), attributes: to_json(attributes)? };
        Ok(self.operate(owned(key), Kind::VectorAdd(add)).await?.ok)
    }

    /// Removes an element from the vector set at the key, and returns whether it existed.
    pub async fn vector_remove(&self, key: impl AsRef<[u8]>, element: impl AsRef<[u8]>) -> Result<bool> {
        Ok(self.operate(owned(key), Kind::VectorRemove(proto::VectorRemove { element: owned(element) })).await?.ok)
    }

    /// Returns the vectors nearest to this one, the nearest first.
    pub async fn vector_search(&self, search: Search, vector: &[f32]) -> Result<Vec<Hit>> {
        if search.0.count == 0 {
            return Err(Error::invalid("a search's count must be at least 1"));
        }
        let search = proto::VectorSearch { bucket: self.bucket_name(), vector: vector.into(), ..search.0 };
        self.call(request::Body::VectorSearch(search), |body| {
            let Body::Hits(found) = body else { return None };
            Some(found.hits.into_iter().map(|proto::Hit { name, score, value }| Hit { name, score, value }).collect())
        })
        .await
    }
}
