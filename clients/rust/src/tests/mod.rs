//! What the conformance cases cannot reach: the pure parts, and failures that a fake node stages.

mod calls;
mod connections;
mod fake;
mod locks;
mod parsing;
mod streams;
