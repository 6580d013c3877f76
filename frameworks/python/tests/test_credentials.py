"""Where the package finds masters and tokens. No test here opens a connection."""

import contextlib
import json
import os
import random

import pytest

import proffer
from proffer.connection.addresses import as_seen_from_here, parse_addresses
from proffer.connection.credentials import Credentials, Token, parse_login
from proffer.errors import ConfigurationError

REMOTE = "master.example:5050"


def token(digit, kind="user", fingerprint="a"):
    return f"proffer.{kind}.{fingerprint * 32}.{str(digit) * 48}"


@pytest.fixture(autouse=True)
def config(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    (tmp_path / "proffer/logins").mkdir(parents=True)
    return tmp_path / "proffer"


def log_in(config, digit, master):
    path = config / f"logins/{digit}.toml"
    path.write_text(f'token = "{token(digit)}"\nmaster = "{master}"\n')
    os.utime(path, (digit, digit))


def methods(address=REMOTE, named=None):
    tokens, may_be_plain = Credentials(named).for_address(address)
    return [int(one.text[-1]) for one in tokens], may_be_plain


def test_tokens_are_found_in_the_order_of_the_command(config, monkeypatch):
    assert methods() == ([], True)
    monkeypatch.setenv("PROFFER_TASK_TOKEN", token(1, "task"))
    log_in(config, 2, REMOTE)
    log_in(config, 3, "other.example:5050")
    (config / "logins/damaged.toml").write_bytes(b"\xff")
    assert methods() == ([3, 2, 1], False)
    (config / "file").write_text(token(4) + "\r\n")
    monkeypatch.setenv("PROFFER_TOKEN_FILE", str(config / "file"))
    assert methods() == ([4], False)
    monkeypatch.setenv("PROFFER_TOKEN", token(5))
    assert methods() == methods("127.0.0.1:5050") == ([5], False)
    assert methods(named=token(6)) == ([6], False)
    monkeypatch.setenv("PROFFER_TOKEN", "None")
    assert methods() == ([], True)


def test_a_login_to_this_machine_does_not_count_for_others(config):
    log_in(config, 1, "127.0.0.1:5050")
    assert methods() == ([], True)
    assert methods("localhost:1") == methods("[::1]:1") == methods("[::ffff:127.0.0.1]:1") == ([1], True)


def test_a_task_of_an_unsecured_cluster_may_talk_without_tls(monkeypatch):
    monkeypatch.setenv("PROFFER_TASK_TOKEN", token(1, "task", fingerprint="0"))
    assert methods() == ([1], True)


def test_masters_are_found_in_the_order_of_the_command(config, monkeypatch):
    assert proffer.Cluster().masters == ["127.0.0.1:5050"]
    monkeypatch.setenv("PROFFER_TASK_MASTERS", "task:1,[::1]:2")
    assert proffer.Cluster().masters == ["task:1", "[::1]:2"]
    log_in(config, 1, "earlier:1")
    log_in(config, 2, "login:1")
    log_in(config, 3, "")
    assert proffer.Cluster().masters == ["login:1"]
    monkeypatch.setenv("PROFFER_MASTER", "https://variable:1/, second:2")
    assert proffer.Cluster().masters == ["variable:1", "second:2"]
    assert proffer.Cluster(["argument:1"]).masters == ["argument:1"]


def test_stored_masters_and_those_of_a_job_are_added(config, monkeypatch):
    stored = {"cluster": "c", "masters": ["a:1", "no address"], "contacts": ["zk://***@zk:1/p"]}
    (config / "clusters.json").write_text(json.dumps([stored]))
    monkeypatch.setenv("PROFFER_CLUSTER_ADDRESSES", json.dumps({"cluster": "c", "masters": ["b:1"]}))
    assert proffer.Cluster("a:1").masters == proffer.Cluster("zk://me:secret@zk:1/p").masters == ["a:1", "b:1"]
    assert proffer.Cluster("other:1").masters == ["other:1"]


@pytest.mark.parametrize("text", ["", "{", "7", "[7]", '[{"cluster": 7}]', '[{"cluster": "c", "masters": "a:1"}]'])
def test_a_damaged_list_of_clusters_is_ignored(config, text):
    (config / "clusters.json").write_text(text)
    assert proffer.Cluster("a:1").masters == ["a:1"]


def test_loopback_addresses_of_another_machine_are_left_out():
    assert as_seen_from_here(["a:1", "127.0.0.1:2"], "a:1") == ["a:1"]


def test_a_copied_token_is_accepted_and_never_shown():
    parsed = Token.parse(f'\ufeff"{token(7)[:40].upper()}\r\n{token(7)[40:]}"\n', "here")
    assert parsed.text == token(7)
    assert "7777" not in repr(parsed)


def test_a_login_may_be_edited_by_hand():
    login = parse_login(f"\ufeff# mine\r\n\r\n  master='a:1' # first\r\ntoken = \"{token(1)}\"\r\n")
    assert (login.master, login.token.text) == ("a:1", token(1))


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"master": "host"}, "the argument master: 'host' is not of the form host:port"),
        ({"master": "host:65536"}, "from 1 to 65535"),
        ({"master": " , "}, "names no address"),
        ({"master": "zk://me:7777@zk:1/p"}, "name a master as host:port"),
        ({"master": token(7)}, "the argument master: this is a token, not an address"),
        ({"token": "7777"}, "not a Proffer token"),
        ({"token": token(7)[:-1]}, "cut off or damaged"),
        ({"ca": "/no/such/file"}, "cannot read /no/such/file"),
        ({"ca": "-----BEGIN CERTIFICATE-----"}, "no valid certificate"),
    ],
)
def test_invalid_settings_are_explained_without_secrets(arguments, message):
    with pytest.raises(ConfigurationError, match=message) as raised:
        proffer.Cluster(**arguments)
    assert "7777" not in str(raised.value)


def test_a_missing_token_file_is_an_error(config, monkeypatch):
    monkeypatch.setenv("PROFFER_TOKEN_FILE", str(config / "missing"))
    with pytest.raises(ConfigurationError, match="PROFFER_TOKEN_FILE: No such file"):
        proffer.Cluster()


def test_damaged_texts_are_read_or_refused():
    chance = random.Random(1)
    login = f'token = "{token(1)}"\nmaster = "http://a.example:1/,[::1]:2"\n'
    for _ in range(3000):
        text = list(login)
        for _ in range(chance.randint(1, 3)):
            text[chance.randrange(len(text))] = chance.choice(["", *"\0\r\n\"'.:,[]_=#9²é"])
        with contextlib.suppress(ConfigurationError):
            read = parse_login("".join(text))
            assert len(read.token.fingerprints[0]) == 32
            addresses = parse_addresses(read.master, "here")
            assert parse_addresses(addresses, "here") == addresses


def test_a_stopped_login_node_still_names_its_masters(config, monkeypatch):
    monkeypatch.setenv("PROFFER_LOGIN_NODE_SOCKET", str(config / "socket"))
    (config / "socket.masters").write_text(REMOTE + "\n")
    assert proffer.Cluster().masters == [REMOTE]


def test_a_token_file_is_followed_unless_it_is_damaged_or_names_another_ca(config, monkeypatch):
    file = config / "file"
    file.write_text(token(1))
    monkeypatch.chdir(config)
    monkeypatch.setenv("PROFFER_TOKEN_FILE", "file")
    credentials = Credentials(None)
    [first], _ = credentials.for_address(REMOTE)
    monkeypatch.chdir("/")
    file.write_text(token(2))
    assert first.for_call().text == credentials.renewed(first).text == token(2)
    file.write_text(token(3)[:50])
    assert first.for_call().text == token(2)
    file.unlink()
    assert first.for_call().text == token(2)

    file.write_text(token(4, fingerprint="b"))
    assert first.for_call().text == token(1)
    assert credentials.for_address(REMOTE)[0][0].text == token(4, fingerprint="b")
