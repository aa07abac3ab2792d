//! Opens a connection: TCP, TLS if the URL asks for it, and the exchange of `Hello` and `Welcome`.

use std::fmt::Display;
use std::future::poll_fn;
use std::net::SocketAddr;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpStream, lookup_host};
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::crypto::{CryptoProvider, ring};
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

use crate::error::io_error;
use crate::frame::{self, PREAMBLE, Parser};
use crate::proto::{Hello, Request, Response, Welcome, request, response};
use crate::url::{Address, TlsFiles, Url};
use crate::{Code, Error, Result};

const HELLO_BYTES_MAX: usize = 16 << 10;
/// A name's next address is dialled too if none has answered after this time.
const NEXT_ADDRESS_DELAY: Duration = Duration::from_millis(500);

pub trait Socket: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Socket for T {}

/// A connection after its `Welcome`. The parser may hold frames that followed it.
pub struct Link {
    pub socket: Box<dyn Socket>,
    pub parser: Parser,
}

pub struct Dialer {
    tls: Option<TlsConnector>,
    /// The preamble and the frame of `Hello`.
    greeting: Vec<u8>,
    timeout: Duration,
}

impl Dialer {
    pub async fn new(url: &mut Url, client_name: String) -> Result<Self> {
        let hello = Hello {
            version: 1,
            features: vec!["shard-map".into()],
            user: url.user.clone(),
            password: url.password.clone().map(Into::into),
            client_name,
            library_name: "envelopedb-rust".into(),
            library_version: env!("CARGO_PKG_VERSION").into(),
        };
        let mut greeting = PREAMBLE.to_vec();
        frame::encode(&Request { id: 1, body: Some(request::Body::Hello(hello)), ..Request::default() }, &mut greeting);
        if greeting.len() > PREAMBLE.len() + 4 + HELLO_BYTES_MAX {
            return Err(Error::invalid("the user, password and client name exceed 16 KiB"));
        }
        let mut tls = None;
        if let Some(files) = url.tls.take() {
            let config = tokio::task::spawn_blocking(move || tls_config(&files)).await;
            tls = Some(Arc::new(config.map_err(|error| Error::new(Code::Internal, error.to_string()))??).into());
        }
        // Checking a password is slow on purpose.
        let timeout = Duration::from_secs(if url.password.is_some() { 10 } else { 3 });
        Ok(Self { tls, greeting, timeout })
    }

    /// The error is `retryable` unless it will last until somebody changes a setting.
    pub async fn dial(&self, address: &Address) -> Result<(Link, Welcome)> {
        let lookup = async { lookup_host((address.host.as_str(), address.port)).await.map_err(io_error) };
        let targets = self.in_time(lookup).await?.collect();
        self.dial_first(&address.host, targets).await
    }

    /// Returns the first welcome or refusal from a name's addresses, or else the last failure.
    pub async fn dial_first(&self, host: &str, targets: Vec<SocketAddr>) -> Result<(Link, Welcome)> {
        let (mut untried, mut running) = (targets.into_iter(), Vec::new());
        let mut failure = Error::lost("the name has no address".to_owned());
        loop {
            running.extend(untried.next().map(|target| Box::pin(self.in_time(self.greet(host, target)))));
            if running.is_empty() {
                return Err(failure);
            }
            let first = poll_fn(|context| {
                let ended =
                    running.iter_mut().enumerate().find_map(|(index, dial)| match dial.as_mut().poll(context) {
                        Poll::Ready(result) => Some((index, result)),
                        Poll::Pending => None,
                    });
                ended.map_or(Poll::Pending, Poll::Ready)
            });
            let Ok((index, result)) = timeout(NEXT_ADDRESS_DELAY, first).await else { continue };
            drop(running.remove(index));
            match result {
                Err(error) if error.retryable => failure = error,
                result => return result,
            }
        }
    }

    async fn in_time<T>(&self, step: impl Future<Output = Result<T>>) -> Result<T> {
        let result = timeout(self.timeout, step).await;
        result.unwrap_or_else(|_| Err(Error::lost(format!("no answer within {:?}", self.timeout))))
    }

    async fn greet(&self, host: &str, target: SocketAddr) -> Result<(Link, Welcome)> {
        let tcp = TcpStream::connect(target).await.map_err(io_error)?;
        tcp.set_nodelay(true).map_err(io_error)?;
        let mut socket: Box<dyn Socket> = match &self.tls {
            None => Box::new(tcp),
            Some(tls) => {
                let name = ServerName::try_from(host.to_owned());
                let name = name.map_err(|error| Error::new(Code::Connection, error.to_string()))?;
                Box::new(tls.connect(name, tcp).await.map_err(io_error)?)
            }
        };
        write(&mut socket, &self.greeting).await?;
        let mut parser = Parser::default();
        loop {
            match parser.next::<Response>()?.map(|response| response.body) {
                Some(Some(response::Body::Welcome(welcome))) => return Ok((Link { socket, parser }, welcome)),
                Some(Some(response::Body::Error(error))) => {
                    let mut error = Error::from(error);
                    error.retryable = !matches!(error.code(), Code::Unauthenticated | Code::Protocol);
                    return Err(error);
                }
                Some(_) => {}
                None => parser.read(&mut socket).await?,
            }
        }
    }
}

pub async fn write(output: &mut (impl AsyncWrite + Unpin), bytes: &[u8]) -> Result<()> {
    output.write_all(bytes).await.map_err(io_error)?;
    output.flush().await.map_err(io_error)
}

fn tls_config(files: &TlsFiles) -> Result<ClientConfig> {
    let mut roots = RootCertStore::empty();
    if let Some(ca) = &files.ca {
        for certificate in certificates("ca", ca)? {
            roots.add(certificate).map_err(|error| unusable("ca", error))?;
        }
    } else {
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    }
    #[allow(deprecated, reason = "ring has no post-quantum key exchange; a program that needs it installs a provider")]
    let provider = CryptoProvider::get_default().cloned().unwrap_or_else(|| Arc::new(ring::default_provider()));
    let builder = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(|error| Error::invalid(format!("cannot use the program's provider for rustls: {error}")))?
        .with_root_certificates(roots);
    let (Some(cert), Some(key)) = (&files.cert, &files.key) else { return Ok(builder.with_no_client_auth()) };
    let key = PrivateKeyDer::from_pem_file(key).map_err(|error| unusable("key", error))?;
    builder.with_client_auth_cert(certificates("cert", cert)?, key).map_err(|error| unusable("key", error))
}

fn certificates(parameter: &str, path: &str) -> Result<Vec<CertificateDer<'static>>> {
    match CertificateDer::pem_file_iter(path).and_then(Iterator::collect::<Result<Vec<_>, _>>) {
        Ok(found) if found.is_empty() => Err(unusable(parameter, "it holds no certificate")),
        found => found.map_err(|error| unusable(parameter, error)),
    }
}

fn unusable(parameter: &str, problem: impl Display) -> Error {
    Error::invalid(format!("cannot use the file of the URL's parameter `{parameter}`: {problem}"))
}
