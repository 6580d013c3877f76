"""A running program follows its PROFFER_TOKEN_FILE."""

import queue

import proffer
from processes import until
from proffer import errors

TIMEOUT = 60


def is_refused(cluster, token):
    with proffer.Cluster(cluster.master, token) as client:
        try:
            proffer.Operator(client).frameworks()
        except errors.Unauthenticated:
            return True
    return False


def test_a_scheduler_and_a_client_outlive_their_first_token(start_cluster, tmp_path, monkeypatch):
    class Watching(proffer.Scheduler):
        def on_subscribed(self, framework_id, resumed):
            subscriptions.put(resumed)

    subscriptions = queue.SimpleQueue()
    cluster = start_cluster(agents=0, secure=True)
    cluster.run("user", "add", "ann", "--may", "view,framework:ann")
    lasting = cluster.run("token", "create", "user", "ann", "--quiet")
    short = cluster.run("token", "create", "user", "ann", "--valid", "10s", "--quiet")
    file = tmp_path / "token"
    file.write_text(short)
    monkeypatch.setenv("PROFFER_TOKEN_FILE", str(file))
    scheduler = Watching()
    with proffer.Cluster(cluster.master) as client:
        outcome = scheduler.start("rotating", client, roles="ann", suppressed=True)
        subscriptions.get(timeout=TIMEOUT)
        proffer.Operator(client).frameworks()
        file.write_text(lasting)
        until("the first token has expired", lambda: is_refused(cluster, short))
        assert subscriptions.get(timeout=TIMEOUT), "the stream is resumed"
        scheduler.explain().result(TIMEOUT)
        assert proffer.Operator(client).frameworks()[0].connected
        scheduler.teardown()
        outcome.result(TIMEOUT)
