"""Work that lasts: across changes of credentials, and beyond the package's timers."""

import fcntl
import os
import time
from datetime import datetime, timedelta, timezone

import pytest
from cryptography import x509

import proffer
from pool_calls import hold, runs
from pools import start_pool
from processes import until
from proffer.project import prepare


@pytest.mark.slow
@pytest.mark.parametrize("is_busy", [False, True], ids=["idle", "busy"])
def test_a_pool_ends_only_with_its_own_credential(start_cluster, is_busy):
    cluster = start_cluster(secure=True, master_flags=["--certificate-lifetime", "20s"])
    token = cluster.run("user", "add", "ann", "--may", "developer", "--quiet").strip()
    with proffer.Pool(1, mem=128, retries=0, idle_timeout=600, master=cluster.master, token=token) as pool:
        worker, expiry = pool.submit(os.getpid).result(), time.monotonic() + 20
        cluster.run("user", "add", "bob", "--may", "view")

        def have_expired():
            assert not is_busy or pool.submit(os.getpid).result(60) == worker
            return time.monotonic() > expiry

        until("the first certificates have expired", have_expired)
        assert pool.submit(os.getpid).result(60) == worker
        call = pool.submit(time.sleep, 600)
        cluster.run("token", "withdraw", token)
        assert "the token was withdrawn" in str(call.exception(60))


def test_a_call_fails_with_the_cause_if_its_worker_stays_out_of_reach(start_cluster, monkeypatch):
    cluster = start_cluster(master_flags=["--ping-interval", "60s"])
    with start_pool(cluster, retries=0) as pool:
        call = pool.submit(hold, cluster.directory, "call")
        until("the call runs", lambda: runs(cluster.directory, "call"))
        monkeypatch.setattr("proffer.pool.workers.SILENCE_SECONDS_MAX", 0.5)
        cluster.kill_agent(0)
        with pytest.raises(proffer.WorkerLost, match="cannot be reached"):
            call.result(60)
        cluster.start_agent(0)


def test_an_old_environment_stays_while_a_program_uses_it(tmp_path):
    for name, age in [("running", 2 * prepare.UNUSED_SECONDS), ("unused", 2 * prepare.UNUSED_SECONDS), ("recent", 0)]:
        (tmp_path / name).mkdir()
        (tmp_path / f"{name}.used").touch()
        os.utime(tmp_path / f"{name}.used", (time.time() - age,) * 2)
    with open(prepare.lock(f"{tmp_path}/running.used", fcntl.LOCK_SH)):
        prepare.remove_unused_environments(str(tmp_path))
    assert {path.name for path in tmp_path.iterdir() if path.is_dir()} == {"running", "recent"}


def test_the_certificate_of_a_dask_cluster_is_valid_at_any_time():
    from proffer.dask.certificate import new_security

    certificate = x509.load_pem_x509_certificate(new_security().tls_worker_cert.encode())
    now, decade = datetime.now(timezone.utc), timedelta(days=3653)
    assert certificate.not_valid_before_utc < now - decade < now + decade < certificate.not_valid_after_utc
