"""A token only reaches a verified master."""

import contextlib
import dataclasses
import random
import socket
import ssl
import subprocess
import threading

import pytest

import proffer
from processes import until
from proffer import errors
from proffer.connection.search import discover
from proffer.connection.tls import fingerprint
from proffer.v1.access_pb2 import WhoAmIRequest
from proffer.v1.access_pb2_grpc import AccessServiceStub


def who(*arguments, **settings):
    with proffer.Cluster(*arguments, **settings) as cluster:
        return cluster.call(lambda channel: AccessServiceStub(channel).WhoAmI(WhoAmIRequest(), timeout=30)).identity


def is_administrator(*arguments, **settings):
    return "admin" in who(*arguments, **settings).principal


def log_in(directory, monkeypatch, master, token):
    monkeypatch.setenv("XDG_CONFIG_HOME", str(directory))
    (directory / "proffer/logins").mkdir(parents=True)
    (directory / "proffer/logins/own.toml").write_text(f'token = "{token}"\nmaster = "{master}"\n')


def create_certificate(directory, subject):
    certificate, key = directory / "own.pem", directory / "own.key"
    options = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -addext subjectAltName=IP:127.0.0.1"
    files = ["-addext", "basicConstraints=CA:FALSE", "-subj", subject, "-out", certificate, "-keyout", key]
    subprocess.run(["openssl", *options.split(), *files], check=True, capture_output=True)
    return certificate, key


@contextlib.contextmanager
def recording_server(chain, key):
    """Yields its address, and what clients have sent over TLS. The list is complete after the block."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(chain, key)
    context.set_alpn_protocols(["h2"])
    received = []

    def serve():
        with contextlib.suppress(OSError):
            while plain := listener.accept()[0]:
                with contextlib.suppress(OSError), plain, context.wrap_socket(plain, server_side=True) as stream:
                    received.append(stream.recv(4096))

    with socket.create_server(("127.0.0.1", 0)) as listener:
        thread = threading.Thread(target=serve, daemon=True)
        thread.start()
        yield f"127.0.0.1:{listener.getsockname()[1]}", received
        listener.shutdown(socket.SHUT_RDWR)
        thread.join()


def test_the_token_alone_verifies_the_master_under_any_name(secured_cluster):
    assert is_administrator(**secured_cluster.arguments)
    # This name of 127.0.0.1 is not in the certificate, like the address of a tunnel.
    assert is_administrator(secured_cluster.master.replace("127.0.0.1", "[::ffff:127.0.0.1]"), secured_cluster.token)


def test_the_login_of_the_command_is_used(secured_cluster, open_cluster, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    login = [secured_cluster.binary, "login", secured_cluster.master]
    subprocess.run(login, input=secured_cluster.token.encode(), check=True, capture_output=True)
    other = tmp_path / "proffer/logins/other.toml"
    other.write_text(f'token = "proffer.user.{"a" * 32}.{"1" * 48}"\n')
    assert is_administrator()
    for master in (None, secured_cluster.master.replace("127.0.0.1", "localhost")):
        assert is_administrator(master, ca=secured_cluster.run("ca", "show"))
    with proffer.Cluster(open_cluster.master) as cluster:
        assert cluster.leader().target.token is None


def test_a_missing_or_wrong_token_is_refused(secured_cluster):
    wrong = secured_cluster.token[:-48] + "0" * 48
    for token in ("none", wrong):
        with proffer.Cluster(secured_cluster.master, token) as cluster, pytest.raises(errors.Unauthenticated):
            proffer.Operator(cluster).agents()


def test_a_token_is_not_sent_without_tls(secured_cluster, open_cluster):
    with pytest.raises(errors.NoLeader, match=r"does not answer with TLS.*PROFFER_TOKEN=none"):
        proffer.Cluster(open_cluster.master, secured_cluster.token).connect(timeout=0)


def test_a_token_is_not_sent_to_another_cluster(secured_cluster):
    with pytest.raises(errors.UntrustedServer, match="belongs to another cluster"):
        proffer.Cluster(secured_cluster.master, f"proffer.user.{'a' * 32}.{'1' * 48}").connect()


def test_a_token_is_not_sent_to_an_agent(secured_cluster):
    agent = secured_cluster.agents[0]
    for ca in (None, secured_cluster.run("ca", "show")):
        with pytest.raises(errors.UntrustedServer, match="has the role proffer-agent, not proffer-master"):
            proffer.Cluster(agent, secured_cluster.token, ca).connect()
    # grpcio connects by itself after the check, so the address could lead to the agent by then.
    with secured_cluster.client().connect() as verified:
        channel = dataclasses.replace(verified.target, address=agent, name="localhost").open()
    with contextlib.closing(channel), pytest.raises(errors.Unavailable, match=r"(?i)handshake|ssl"):
        discover(channel, 30)


@pytest.mark.requires("openssl")
def test_a_server_gets_nothing_if_the_ca_in_its_chain_has_not_signed_it(secured_cluster, tmp_path):
    certificate, key = create_certificate(tmp_path, "/OU=proffer-master/CN=master")
    certificate.write_text(certificate.read_text() + secured_cluster.run("ca", "show"))
    refusal = pytest.raises(errors.UntrustedServer, match="does not verify the server")
    with recording_server(certificate, key) as (address, received), refusal:
        proffer.Cluster(address, secured_cluster.token).connect()
    assert not any(received)


@pytest.mark.requires("openssl")
@pytest.mark.parametrize("is_bundle", [False, True])
def test_a_chain_does_not_choose_the_login_for_a_server_that_only_the_argument_ca_verifies(
    secured_cluster, tmp_path, monkeypatch, is_bundle
):
    log_in(tmp_path, monkeypatch, secured_cluster.master, secured_cluster.token)
    certificate, key = create_certificate(tmp_path, "/CN=other")
    own, authority = certificate.read_text(), secured_cluster.run("ca", "show")
    certificate.write_text(own + authority)
    with recording_server(certificate, key) as (address, _):
        verifier = proffer.Cluster(address, ca=own + authority * is_bundle).verifier
        verified = verifier.connect(address, ("proffer-master",), ["h2"])
        verified.socket.close()
    assert verified.token is None


def test_a_client_that_has_verified_a_master_does_not_go_on_without_tls(
    secured_cluster, open_cluster, tmp_path, monkeypatch
):
    log_in(tmp_path, monkeypatch, secured_cluster.master, secured_cluster.token)
    cluster = proffer.Cluster()
    cluster.connect().close()
    with pytest.raises(OSError, match="does not answer with TLS"):
        cluster.verifier.connect(open_cluster.master, ("proffer-master",), ["h2"])


def test_old_and_new_tokens_work_after_the_ca_is_replaced(start_cluster):
    cluster = start_cluster(agents=0, secure=True)
    with cluster.client() as client:
        before = client.leader().target.roots
    cluster.run("ca", "replace")

    def is_renewed():
        with cluster.client() as client:
            return client.leader().target.roots != before

    until("the master has a new certificate", is_renewed)
    assert is_administrator(**cluster.arguments)
    assert "alice" in who(cluster.master, cluster.run("user", "add", "alice", "--may", "view", "--quiet")).principal


@pytest.mark.requires("openssl")
def test_the_operators_own_certificate_needs_its_ca(start_cluster, tmp_path, monkeypatch):
    certificate, key = create_certificate(tmp_path, "/CN=public")
    flags = ["--certificate", certificate, "--key", key]
    cluster = start_cluster(agents=0, secure=True, master_flags=flags, ca=certificate)
    assert is_administrator(**cluster.arguments, ca=certificate)
    with pytest.raises(errors.UntrustedServer, match=r"Cluster\(ca=FILE\)"):
        who(**cluster.arguments)
    with pytest.raises(errors.UntrustedServer, match="the argument ca does not verify the server"):
        who(cluster.master.replace("127.0.0.1", "localhost"), cluster.token, certificate)
    monkeypatch.setenv("PROFFER_TASK_MASTERS", cluster.master)
    monkeypatch.setenv("PROFFER_TASK_TOKEN", cluster.token)
    assert is_administrator(ca=certificate)
    monkeypatch.delenv("PROFFER_TASK_TOKEN")
    log_in(tmp_path, monkeypatch, cluster.master, cluster.token)
    assert is_administrator(ca=certificate)


def test_fingerprints_match_the_token_and_damaged_certificates_raise_nothing(secured_cluster):
    certificate = ssl.PEM_cert_to_DER_cert(secured_cluster.run("ca", "show").strip())
    assert fingerprint(certificate) in secured_cluster.token.split(".")[2].split("_")
    assert {fingerprint(certificate[:size]) for size in range(len(certificate))} == {None}
    chance = random.Random(1)
    for _ in range(3000):
        damaged = bytearray(certificate)
        damaged[chance.randrange(len(damaged))] = chance.randrange(256)
        assert len(fingerprint(bytes(damaged)) or "0" * 32) == 32
