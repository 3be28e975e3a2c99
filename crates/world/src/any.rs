//! A world whose type is erased. Code that takes it is not generic, so it is compiled once, in its own crate, and not
//! again in each program. The price is a dynamic call for each use, and an allocation for each asynchronous one.

use std::any::Any;
use std::net::{IpAddr, SocketAddr};
use std::ops::Range;
use std::path::Path;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use tokio::io::{AsyncRead, AsyncWrite};

use crate::{Address, Clock, Disk, DiskFile, Listener, Network, OpenMode, Random, Urgency, Usage, World};

type Boxed<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;
type Value = Box<dyn Any + Send>;

/// Defines `$any`, which implements `$trait` through a trait object. Plain methods are only listed. Those with generic
/// or associated types are written out: in the object's trait, in its implementation, and for `$any`. In an
/// asynchronous method, a semicolon separates the owned arguments from the borrowed ones.
macro_rules! erased {
    (
        $any:ident: $trait:ident as $object:ident;
        $(fn $name:ident($($argument:ident: $type:ty),*) -> $result:ty;)*
        $(async fn $method:ident($($owned:ident: $owned_type:ty),*; $($by_ref:ident: &$ref_type:ty),*) -> $output:ty;)*
        $(trait { $($declared:tt)* } impl { $($implemented:tt)* } for { $($own:tt)* })?
    ) => {
        #[doc = concat!("Any [`", stringify!($trait), "`].")]
        #[derive(Clone)]
        pub struct $any(Arc<dyn $object>);

        #[allow(clippy::elidable_lifetime_names, reason = "it is shared with the arguments")]
        trait $object: Any + Send + Sync {
            $(fn $name(&self, $($argument: $type),*) -> $result;)*
            $(fn $method<'a>(&'a self, $($owned: $owned_type,)* $($by_ref: &'a $ref_type),*) -> Boxed<'a, $output>;)*
            $($($declared)*)?
        }

        #[allow(clippy::elidable_lifetime_names, reason = "it is shared with the arguments")]
        impl<T: $trait> $object for Erased<T> {
            $(fn $name(&self, $($argument: $type),*) -> $result {
                self.0.$name($($argument),*)
            })*
            $(fn $method<'a>(&'a self, $($owned: $owned_type,)* $($by_ref: &'a $ref_type),*) -> Boxed<'a, $output> {
                Box::pin(self.0.$method($($owned,)* $($by_ref),*))
            })*
            $($($implemented)*)?
        }

        impl $trait for $any {
            $(fn $name(&self, $($argument: $type),*) -> $result {
                self.0.$name($($argument),*)
            })*
            $(async fn $method(&self, $($owned: $owned_type,)* $($by_ref: &$ref_type),*) -> $output {
                self.0.$method($($owned,)* $($by_ref),*).await
            })*
            $($($own)*)?
        }

        impl $any {
            /// Erases the type of `inner`.
            pub fn new(inner: impl $trait) -> $any {
                $any(Arc::new(Erased(inner)))
            }
        }

        impl fmt::Debug for $any {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(stringify!($any))
            }
        }
    };
}

/// Carries the methods of a trait object, which would otherwise clash with those of its trait.
struct Erased<T>(T);

erased! {
    AnyClock: Clock as ClockObject;
    fn now_millis() -> u64;
    fn elapsed() -> Duration;
}

erased! {
    AnyRandom: Random as RandomObject;
    fn next_u64() -> u64;
    fn next_u128() -> u128;
    fn fill(numbers: &mut [u64]) -> ();
    fn next_label() -> u128;
}

erased! {
    AnyFile: DiskFile as FileObject;
    fn read_cached(offset: u64, length: usize) -> Option<Vec<u8>>;
    fn uncache(bytes: Range<u64>) -> ();
    async fn len(;) -> io::Result<u64>;
    async fn read_at(offset: u64, length: usize;) -> io::Result<Vec<u8>>;
    async fn write_at(offset: u64; bytes: &[u8]) -> io::Result<()>;
    async fn allocate(length: u64;) -> io::Result<()>;
    async fn sync_data(;) -> io::Result<()>;
}

erased! {
    AnyDisk: Disk as DiskObject;
    async fn create_dir_all(; path: &Path) -> io::Result<()>;
    async fn list(; path: &Path) -> io::Result<Vec<String>>;
    async fn rename(; from: &Path, to: &Path) -> io::Result<()>;
    async fn hard_link(; from: &Path, to: &Path) -> io::Result<()>;
    async fn remove(; path: &Path) -> io::Result<()>;
    async fn free_bytes(; path: &Path) -> io::Result<u64>;
    async fn sync_dir(; path: &Path) -> io::Result<()>;
    trait {
        fn open<'a>(&'a self, path: &'a Path, mode: OpenMode) -> Boxed<'a, io::Result<AnyFile>>;
        fn is_at<'a>(&'a self, path: &'a Path, file: &'a AnyFile) -> Boxed<'a, io::Result<bool>>;
        fn spawn(&self, name: &str, urgency: Urgency, task: Boxed<'static, ()>) -> io::Result<()>;
    }
    impl {
        fn open<'a>(&'a self, path: &'a Path, mode: OpenMode) -> Boxed<'a, io::Result<AnyFile>> {
            Box::pin(async move { self.0.open(path, mode).await.map(AnyFile::new) })
        }
        fn is_at<'a>(&'a self, path: &'a Path, file: &'a AnyFile) -> Boxed<'a, io::Result<bool>> {
            match (&*file.0 as &dyn Any).downcast_ref::<Erased<T::File>>() {
                Some(file) => Box::pin(self.0.is_at(path, &file.0)),
                // The file belongs to another kind of disk.
                None => Box::pin(async { Ok(false) }),
            }
        }
        fn spawn(&self, name: &str, urgency: Urgency, task: Boxed<'static, ()>) -> io::Result<()> {
            self.0.spawn(name, urgency, task)
        }
    }
    for {
        type File = AnyFile;

        async fn open(&self, path: &Path, mode: OpenMode) -> io::Result<AnyFile> {
            self.0.open(path, mode).await
        }
        async fn is_at(&self, path: &Path, file: &AnyFile) -> io::Result<bool> {
            self.0.is_at(path, file).await
        }
        fn spawn(&self, name: &str, urgency: Urgency, task: impl Future<Output = ()> + Send + 'static) -> io::Result<()> {
            self.0.spawn(name, urgency, Box::pin(task))
        }
    }
}

/// Any connection.
pub type AnyStream = Box<dyn Stream>;

/// A connection that can be read and written.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

erased! {
    AnyListener: Listener as ListenerObject;
    fn local_addr() -> io::Result<SocketAddr>;
    trait {
        fn accept(&self) -> Boxed<'_, io::Result<(AnyStream, SocketAddr)>>;
    }
    impl {
        fn accept(&self) -> Boxed<'_, io::Result<(AnyStream, SocketAddr)>> {
            Box::pin(async {
                let (stream, peer) = self.0.accept().await?;
                Ok((Box::new(stream) as AnyStream, peer))
            })
        }
    }
    for {
        type Stream = AnyStream;

        async fn accept(&self) -> io::Result<(AnyStream, SocketAddr)> {
            self.0.accept().await
        }
    }
}

erased! {
    AnyNetwork: Network as NetworkObject;
    fn source_address(to: SocketAddr) -> Option<IpAddr>;
    async fn look_up(; address: &Address) -> io::Result<Vec<SocketAddr>>;
    trait {
        fn bind(&self, address: SocketAddr) -> Boxed<'_, io::Result<AnyListener>>;
        fn bind_ipv6_only(&self, port: u16) -> io::Result<AnyListener>;
        fn connect<'a>(&'a self, address: &'a Address) -> Boxed<'a, io::Result<AnyStream>>;
        fn connect_abortive<'a>(&'a self, address: &'a Address) -> Boxed<'a, io::Result<AnyStream>>;
    }
    impl {
        fn bind(&self, address: SocketAddr) -> Boxed<'_, io::Result<AnyListener>> {
            Box::pin(async move { self.0.bind(address).await.map(AnyListener::new) })
        }
        fn bind_ipv6_only(&self, port: u16) -> io::Result<AnyListener> {
            self.0.bind_ipv6_only(port).map(AnyListener::new)
        }
        fn connect<'a>(&'a self, address: &'a Address) -> Boxed<'a, io::Result<AnyStream>> {
            Box::pin(async { Ok(Box::new(self.0.connect(address).await?) as AnyStream) })
        }
        fn connect_abortive<'a>(&'a self, address: &'a Address) -> Boxed<'a, io::Result<AnyStream>> {
            Box::pin(async { Ok(Box::new(self.0.connect_abortive(address).await?) as AnyStream) })
        }
    }
    for {
        type Stream = AnyStream;
        type Listener = AnyListener;

        async fn bind(&self, address: SocketAddr) -> io::Result<AnyListener> {
            self.0.bind(address).await
        }
        fn bind_ipv6_only(&self, port: u16) -> io::Result<AnyListener> {
            self.0.bind_ipv6_only(port)
        }
        async fn connect(&self, address: &Address) -> io::Result<AnyStream> {
            self.0.connect(address).await
        }
        async fn connect_abortive(&self, address: &Address) -> io::Result<AnyStream> {
            self.0.connect_abortive(address).await
        }
    }
}

/// Any [`World`].
#[derive(Clone)]
pub struct AnyWorld {
    clock: AnyClock,
    disk: AnyDisk,
    network: AnyNetwork,
    random: AnyRandom,
    machine: Arc<dyn Machine>,
}

/// The methods of a world that belong to none of its parts.
trait Machine: Send + Sync {
    fn trusted_certificates(&self) -> Vec<Vec<u8>>;
    fn compute(&self, work: Box<dyn FnOnce() -> Value + Send>) -> Boxed<'_, Option<Value>>;
    fn usage(&self) -> Option<Usage>;
}

impl<W: World> Machine for Erased<W> {
    fn trusted_certificates(&self) -> Vec<Vec<u8>> {
        self.0.trusted_certificates()
    }
    fn compute(&self, work: Box<dyn FnOnce() -> Value + Send>) -> Boxed<'_, Option<Value>> {
        Box::pin(self.0.compute(work))
    }
    fn usage(&self) -> Option<Usage> {
        self.0.usage()
    }
}

impl AnyWorld {
    /// Erases the type of a world.
    pub fn new(world: impl World) -> AnyWorld {
        AnyWorld {
            clock: AnyClock::new(world.clock().clone()),
            disk: AnyDisk::new(world.disk().clone()),
            network: AnyNetwork::new(world.network().clone()),
            random: AnyRandom::new(world.random().clone()),
            machine: Arc::new(Erased(world)),
        }
    }
}

impl World for AnyWorld {
    type Clock = AnyClock;
    type Disk = AnyDisk;
    type Network = AnyNetwork;
    type Random = AnyRandom;

    fn clock(&self) -> &AnyClock {
        &self.clock
    }
    fn disk(&self) -> &AnyDisk {
        &self.disk
    }
    fn network(&self) -> &AnyNetwork {
        &self.network
    }
    fn random(&self) -> &AnyRandom {
        &self.random
    }
    fn trusted_certificates(&self) -> Vec<Vec<u8>> {
        self.machine.trusted_certificates()
    }
    async fn compute<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Option<T> {
        let value = self.machine.compute(Box::new(|| Box::new(work()))).await?;
        value.downcast().ok().map(|value| *value)
    }
    fn usage(&self) -> Option<Usage> {
        self.machine.usage()
    }
}

impl fmt::Debug for AnyWorld {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("AnyWorld")
    }
}
