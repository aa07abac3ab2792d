//! The JSON of the arguments and results of calls on collections.

use std::collections::BTreeMap;
use std::time::Duration;

use envelopedb::{Bytes, Page, Scored, StreamEntry};
use serde_json::{Value as Json, json};

use crate::wire::{Binary, text};

pub struct Arguments<'a>(pub &'a [Json]);

fn data(given: &Json) -> Binary {
    String::from(given.as_str().unwrap()).into()
}

fn real(given: &Json) -> f64 {
    given.as_f64().unwrap_or_else(|| given.as_str().unwrap().parse().unwrap())
}

impl Arguments<'_> {
    pub fn data(&self, at: usize) -> Binary {
        data(&self.0[at])
    }

    pub fn text(&self, at: usize) -> &str {
        self.0[at].as_str().unwrap()
    }

    pub fn integer(&self, at: usize) -> i64 {
        self.0[at].as_i64().unwrap()
    }

    pub fn real(&self, at: usize) -> f64 {
        real(&self.0[at])
    }

    pub fn duration(&self, at: usize) -> Duration {
        Duration::from_millis(self.0[at]["ms"].as_u64().unwrap())
    }

    pub fn list(&self, at: usize) -> Vec<Binary> {
        self.each(at, data)
    }

    pub fn pairs(&self, at: usize) -> Vec<(Binary, Binary)> {
        self.each(at, |pair| (data(&pair[0]), data(&pair[1])))
    }

    pub fn scores(&self, at: usize) -> Vec<(Binary, f64)> {
        self.each(at, |pair| (data(&pair[0]), real(&pair[1])))
    }

    fn each<T>(&self, at: usize, convert: fn(&Json) -> T) -> Vec<T> {
        self.0[at].as_array().unwrap().iter().map(convert).collect()
    }
}

pub trait Shape {
    fn shape(self) -> Json;
}

macro_rules! shapes {
    ($($(for<$item:ident>)? |$it:ident: $type:ty| $shape:expr;)*) => {
        $(impl$(<$item: Shape>)? Shape for $type {
            fn shape(self) -> Json {
                let $it = self;
                $shape
            }
        })*
    };
}

shapes! {
    |_it: ()| Json::Null;
    |it: bool| it.into();
    |it: i64| it.into();
    |it: String| it.into();
    |it: Bytes| text(it);
    |it: f64| if it.is_finite() { it.into() } else { it.to_string().replace("inf", "Infinity").into() };
    |it: Scored| json!({ "member": it.member.shape(), "score": it.score.shape() });
    |it: StreamEntry| json!({ "id": it.id, "fields": it.fields.shape() });
    |it: BTreeMap<Bytes, Bytes>| it
        .into_iter()
        .map(|(field, value)| (field.into_iter().map(char::from).collect::<String>(), text(value)))
        .collect();
    for<T> |it: Option<T>| it.map(T::shape).into();
    for<T> |it: Vec<T>| it.into_iter().map(T::shape).collect();
    for<T> |it: Page<T>| json!({ "cursor": it.cursor, "items": it.items.shape() });
}
