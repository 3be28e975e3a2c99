//! Short forms of the benchmarks and long checks. Run `cargo build -p zonemq` first, or set `ZONEMQ_BIN`.

mod speed;
mod store;
