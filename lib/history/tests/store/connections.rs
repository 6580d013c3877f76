//! The ways to reach PostgreSQL: with TLS, among several hosts, through PgBouncer, and with few privileges.

use std::net::TcpListener;

use harness::process::Process;
use history::{AuditLog, Entry, Settings};

use crate::filters::check_filters;
use crate::server::Server;
use crate::support::{eventually, record, settings};

/// Writes an entry through this URL. Returns why that fails, if it does.
async fn outage(server: &Server, url: &str) -> Option<String> {
    let directory = harness::directory("files").unwrap();
    let file = directory.path().join("history");
    let history = AuditLog::start(Settings { postgres: Some(url.to_owned()), ..settings(&file) }).unwrap();
    let object = rand::random::<u64>().to_string();
    let counting = format!("SELECT count(*) FROM audit WHERE object = '{object}'");
    history.record(Entry { object, ..Entry::default() });
    eventually(async || history.outage().is_some() || server.number(&counting).await == Some(1)).await;
    history.outage()
}

/// Checks that Proffer and libpq both connect, or both fail. `cause` is a part of Proffer's message, or empty.
async fn check(server: &Server, url: &str, cause: &str) {
    let outage = outage(server, url).await;
    assert_eq!(outage.is_none(), cause.is_empty(), "{url}: {outage:?}");
    assert!(outage.as_ref().is_none_or(|text| text.contains(cause) && !text.contains("secret")), "{url}: {outage:?}");
    let libpq =
        server.command("psql").args(["-wX", "-c", "SELECT 1", url]).env("HOME", server.path()).output().unwrap();
    assert_eq!(libpq.status.success(), cause.is_empty(), "{url}: {}", String::from_utf8_lossy(&libpq.stderr));
}

/// `old` and `own` are made as in PostgreSQL's manual: without extensions, and self-signed.
const CERTIFICATES: &str = r#"
    new() { name=$1; shift; openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout $name.key "$@"; }
    old() { new $1 -subj /CN=$2 | openssl x509 -req -CA ca.crt -CAkey ca.key -out $1.crt; }
    new ca -x509 -subj /CN=ca -out ca.crt
    new other -x509 -subj /CN=ca -out other.crt
    new own -x509 -subj /CN=db.test -out own.crt
    new usual -x509 -subj /CN=wrong.test -out usual.crt -CA ca.crt -CAkey ca.key \
        -addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:db.test
    old old db.test
    old carol carol
    chmod 600 *.key
    printf 'host all test all trust\nlocal all ann scram-sha-256\nhostssl all ann all scram-sha-256\n' > data/pg_hba.conf
    printf 'hostssl all carol all cert\n' >> data/pg_hba.conf
    echo '*:*:*:ann:secret' > passwords; chmod 600 passwords"#;

async fn show_certificate(server: &mut Server, name: &str, version: &str) {
    server.stop();
    server.shell(&format!(
        "printf '%s\\n' ssl=on \"ssl_cert_file='../{name}.crt'\" \"ssl_key_file='../{name}.key'\" \
         \"ssl_ca_file='../ca.crt'\" \"ssl_max_protocol_version='{version}'\" > data/postgresql.auto.conf"
    ));
    server.start().await;
}

#[harness::test]
async fn certificates_are_checked_as_libpq_does() {
    let mut server = Server::create().await;
    server.execute("CREATE ROLE ann SUPERUSER LOGIN PASSWORD 'secret'; CREATE ROLE carol SUPERUSER LOGIN").await;
    server.shell(CERTIFICATES);
    let port = server.port;
    let files = server.path().display().to_string();
    let url = |login_and_host: &str, query: &str| {
        format!(
            "postgres://{login_and_host}:{port}/postgres?connect_timeout=60&hostaddr=127.0.0.1&{}",
            query.replace('~', &files)
        )
    };
    let ann = "ann:secret@db.test";
    let unsigned = "no trusted CA";
    let unnamed = "does not name this host";
    check(&server, &url(ann, "sslmode=require"), "does not support TLS").await;
    for (name, root, version) in [("old", "ca", "TLSv1.2"), ("own", "own", "TLSv1.3"), ("usual", "ca", "TLSv1.3")] {
        show_certificate(&mut server, name, version).await;
        let full = format!("sslmode=verify-full&sslrootcert=~/{root}.crt");
        check(&server, &url(ann, &format!("{full}&channel_binding=require")), "").await;
        check(&server, &url("ann:secret@wrong.test", &full), unnamed).await;
        check(&server, &url(ann, "sslmode=require&sslrootcert=~/other.crt"), unsigned).await;
    }
    for (login_and_host, query, cause) in [
        (ann, "sslmode=require", ""),
        (ann, "sslmode=allow", ""),
        (ann, "sslmode=disable", "no pg_hba.conf entry"),
        (ann, "sslmode=verify-ca", "sslrootcert"),
        (ann, "sslmode=verify-full", unsigned),
        (ann, "sslmode=verify-ca&sslrootcert=~/none.crt", "none.crt"),
        ("ann:secret@wrong.test", "sslmode=verify-ca&sslrootcert=~/ca.crt", ""),
        ("ann:not-secret@db.test", "", "password authentication failed"),
        ("ann@db.test", "passfile=~/passwords", ""),
        ("test@db.test", "channel_binding=require", "channel binding"),
        ("carol@db.test", "sslcert=~/carol.crt&sslkey=~/carol.key", ""),
        ("carol@db.test", "", "client certificate"),
    ] {
        check(&server, &url(login_and_host, query), cause).await;
    }
    check(
        &server,
        &format!("postgres://ann:secret@/postgres?host={files}&port={port}&sslmode=require&connect_timeout=60"),
        "",
    )
    .await;
}

#[harness::test]
async fn the_writable_host_is_found_and_existing_tables_need_no_create() {
    let server = Server::create().await;
    let standby = Server::create().await;
    standby.execute("ALTER DATABASE postgres SET default_transaction_read_only = on").await;
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let ports = [harness::ports::own_port().unwrap(), silent.local_addr().unwrap().port(), standby.port, server.port];
    let hosts = ports.map(|port| format!("127.0.0.1:{port}")).join(",");
    let directory = harness::directory("files").unwrap();
    let postgres = Some(format!("postgresql://test@{hosts}/postgres?connect_timeout=2&keepalives_idle=9"));
    let history = AuditLog::start(Settings { postgres, ..settings(&directory.path().join("history")) }).unwrap();
    record(&history, 0..1);
    eventually(async || server.count().await == Some(1)).await;

    let grants = "CREATE ROLE bob LOGIN; REVOKE CREATE ON SCHEMA public FROM PUBLIC;
        GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO bob";
    server.execute(grants).await;
    assert_eq!(outage(&server, &format!("{}&connect_timeout=60", server.url().replace("test:", "bob:"))).await, None);
}

#[harness::test]
async fn pgbouncer_works_with_its_defaults_and_in_transaction_mode() {
    harness::require!(Program("/usr/sbin/pgbouncer"));
    let server = Server::create().await;
    let port = harness::ports::own_port().unwrap();
    server.execute("CREATE DATABASE other").await;
    let upstream = format!("host=127.0.0.1 port={}", server.port);
    // With one session for all clients, whatever one of them leaves behind meets the next.
    let configuration = format!(
        "[databases]\nsession = {upstream} dbname=other\n\
         transaction = {upstream} dbname=postgres pool_mode=transaction pool_size=1\n\
         [pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = {port}\nunix_socket_dir =\n\
         auth_type = scram-sha-256\nauth_file = users\n"
    );
    server.shell(&format!("echo '\"test\" \"secret\"' > users; echo '{configuration}' > pgbouncer.ini"));
    let mut command = server.command("/usr/sbin/pgbouncer");
    let _pooler = Process::spawn("pgbouncer", server.path(), command.arg("pgbouncer.ini")).unwrap().watched();
    eventually(async || tokio::net::TcpStream::connect(("127.0.0.1", port)).await.is_ok()).await;
    let url = |database: &str| format!("postgres://test:secret@127.0.0.1:{port}/{database}?connect_timeout=60");
    for database in ["session", "transaction"] {
        let directory = harness::directory("files").unwrap();
        let [writer, reader] = ["writer", "reader"].map(|name| {
            AuditLog::start(Settings { postgres: Some(url(database)), ..settings(&directory.path().join(name)) })
                .unwrap()
        });
        check_filters(&writer, &reader).await;
        assert_eq!((writer.outage(), reader.outage()), (None, None));
    }
    let left = "SELECT current_setting('statement_timeout'), count(*) FROM pg_prepared_statements";
    let output = server.command("psql").args(["-wXAt", "-c", left, &url("transaction")]).output().unwrap();
    assert_eq!(String::from_utf8_lossy(&output.stdout), "0|0\n");
}
