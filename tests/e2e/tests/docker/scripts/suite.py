"""What a test suite does with Testcontainers. The argument names the function to run."""

import os
import sys
import tempfile
import urllib.request
from pathlib import Path

from testcontainers.core.container import DockerContainer
from testcontainers.core.image import DockerImage
from testcontainers.core.network import Network
from testcontainers.core.wait_strategies import HttpWaitStrategy, LogMessageWaitStrategy

IMAGE = os.environ["IMAGE"]


def use():
    with Network() as network:
        server = DockerContainer(IMAGE, command="httpd -f -p 80 -h /tmp").with_exposed_ports(80)
        server.with_network(network).with_network_aliases("db").with_copy_into_container(b"hello", "/tmp/index.html")
        client = DockerContainer(IMAGE, command=["sh", "-c", "echo ready; sleep 600"]).with_network(network)
        with server.waiting_for(HttpWaitStrategy(80)), client.waiting_for(LogMessageWaitStrategy("ready")):
            url = f"http://{server.get_container_host_ip()}:{server.get_exposed_port(80)}/"
            assert urllib.request.urlopen(url).read() == b"hello"
            assert tuple(client.exec("wget -q -O - http://db/")) == (0, b"hello")
            assert client.exec(["sh", "-c", "exit 4"]).exit_code == 4
            server.copy_from_container("/tmp/index.html", Path("page"))
            assert Path("page").read_bytes() == b"hello"

    with tempfile.TemporaryDirectory() as context:
        Path(context, "Dockerfile").write_text(f'FROM {IMAGE}\nCMD ["sh", "-c", "echo $A; echo error >&2; exit 3"]\n')
        with DockerImage(path=context, tag="suite:1") as image, DockerContainer(str(image)).with_env("A", "b") as job:
            assert job.wait() == 3
            assert job.get_logs() == (b"b\n", b"error\n")


def crash():
    """Leaves a network and a container on each agent to the reaper."""
    for agent in ["node1", "node2"]:
        container = DockerContainer(IMAGE, command="sleep 600").with_env("constraint:node", f"={agent}")
        container.with_network(Network().create()).start()
    os._exit(0)


{"use": use, "crash": crash}[sys.argv[1]]()
