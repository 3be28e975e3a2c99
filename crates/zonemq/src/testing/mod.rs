//! Commands that give the tests of an application a server: `test`, and the default command of the container image.

pub(crate) mod container;
pub(crate) mod own_server;
pub(crate) mod test_server;
