"""The agents of these tests are as separate as the other tests assume."""

import socket

import pytest

from processes import until


@pytest.mark.requires("root")
def test_an_agent_knows_the_name_of_a_later_one_but_not_its_files(start_cluster):
    cluster = start_cluster()
    # Tasks do not fit on the second agent.
    cluster.resources = "cpus:0.1;mem:32"
    cluster.start_agent(1)
    until("the agent has files", (cluster.directory / "agent1/agent.sock").exists)
    line = f"getent hosts agent1; ls {cluster.directory}/agent1"
    assert cluster.run("run", "--cpus", "1", "--", "sh", "-c", line).split() == ["127.0.0.1", "agent1"]
    assert socket.gethostbyname("agent0") == "127.0.0.1"
