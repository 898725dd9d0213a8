"""Measures a running stellar-lab cluster: the latency of list commands, write propagation, and the cost of idle daemons.

    cluster_bench.py lists DIRECTORY SCTL            times `cluster nodes` and `apps list`, with all nodes alive and with one dead
    cluster_bench.py writes DIRECTORY PROTOS COUNT   times single writes to 99% and 100% of the nodes, then 1,000 writes/s for 30 s
    cluster_bench.py rest DIRECTORY HUB SECONDS      measures the CPU, memory and network traffic of idle daemons
    cluster_bench.py load DIRECTORY HUB SCTL APPS REPLICAS   adds apps until there are APPS, then measures commands and idle cost
"""

import sys

if "--help" in sys.argv:
    print(__doc__)
    sys.exit()


import glob
import json
import os
import sqlite3
import statistics
import subprocess
import tempfile
import time

TICK = os.sysconf("SC_CLK_TCK")
LIMIT = 300
# The store bucket of custom DNS records, whose keys are their names.
BUCKET = "stellar.v1.nameserver"
DOMAIN = ".bench.test"


def nodes(directory):
    return sorted(glob.glob(directory + "/[0-9]*"), key=lambda path: int(os.path.basename(path)))


def socket(node):
    return "unix://%s/state/stellar.sock" % node


def pid(node):
    with open(node + "/pid") as file:
        return int(file.read())


def show(what, value, limit=""):
    print("%-52s %12s   %s" % (what, value, limit), flush=True)


def progress(text):
    print("bench: " + text, file=sys.stderr, flush=True)


def wait(what, condition, pause=0.02):
    end = time.monotonic() + LIMIT
    while not (result := condition()):
        if time.monotonic() > end:
            sys.exit("bench: not within %d s: %s" % (LIMIT, what))
        time.sleep(pause)
    return result


# lists


def run(sctl, node, *arguments):
    begin = time.monotonic()
    done = subprocess.run([sctl, "--addr", socket(node), *arguments], capture_output=True, text=True)
    took = (time.monotonic() - begin) * 1000
    if done.returncode != 0:
        sys.exit("bench: sctl %s: %s" % (" ".join(arguments), done.stderr))
    return took, done.stdout


def wait_for_rows(sctl, node, verb, state, count):
    """Polls rarely, because sctl competes with the daemons for the CPUs."""
    def is_complete():
        found = run(sctl, node, *verb.split())[1].count(" %s " % state)
        progress("sctl %s: %d of %d %s" % (verb, found, count, state))
        return found == count

    wait("%d are %s" % (count, state), is_complete, pause=2)


def lists(directory, sctl):
    all_nodes = nodes(directory)
    first, last = all_nodes[0], all_nodes[-1]
    alive = lambda: run(sctl, first, "cluster", "nodes")[1].count(" alive ")
    wait_for_rows(sctl, first, "cluster nodes", "alive", len(all_nodes))
    verbs = [("cluster", "nodes"), ("apps", "list")]

    def measure(state):
        for verb in verbs:
            times = [run(sctl, first, *verb)[0] for _ in range(21)]
            show("%d nodes, %s: sctl %s" % (len(all_nodes), state, " ".join(verb)), "%.1f ms" % statistics.median(times),
                 "limit 50 (longest %.1f)" % max(times))

    measure("all alive")
    if len(all_nodes) > 1:
        os.kill(pid(last), 9)
        # The failure has not been detected yet, so a list command may still wait for the killed node.
        measure("one just killed")
        wait("it is dead", lambda: alive() == len(all_nodes) - 1)
        measure("one dead")
        subprocess.run([last + "/start"], check=True)
        wait("it is back", lambda: alive() == len(all_nodes))
        times = []
        for victim in all_nodes[1:][-5:]:
            # Give the nodes time to reconnect to the peers that they watch.
            time.sleep(5)
            times.append(noticed(victim, all_nodes))
            subprocess.run([victim + "/start"], check=True)
            wait("it is back", lambda: alive() == len(all_nodes))
        show("%d nodes: a killed daemon is dead at all others" % len(all_nodes), "%.2f s" % statistics.median(times),
             "limit 1.5 (longest %.2f)" % max(times))


def noticed(victim, all_nodes):
    """Kills a daemon, and returns the seconds until every other node has logged that it is down."""
    logs = {open(node + "/stellar.log"): "" for node in all_nodes if node != victim}
    for log in logs:
        log.seek(0, os.SEEK_END)

    def all_know():
        for log in list(logs):
            logs[log] += log.read()
            if "node is down" in logs[log]:
                del logs[log]
                log.close()
        return not logs

    begin = time.monotonic()
    os.kill(pid(victim), 9)
    wait("all know of the death", all_know)
    return time.monotonic() - begin


# writes


class Databases:
    """The databases of all nodes. Reads their files, so that counting writes costs the daemons nothing."""

    def __init__(self, directory):
        self.open = [sqlite3.connect("file:%s/data/stellar.db?mode=ro" % node, uri=True) for node in nodes(directory)]

    def count(self, prefix):
        query = "SELECT count(*) FROM entries WHERE bucket = ? AND key >= ? AND key < ?"
        return [one.execute(query, (BUCKET, prefix, prefix + "~")).fetchone()[0] for one in self.open]

    def has(self, database, key):
        query = "SELECT 1 FROM entries WHERE bucket = ? AND key = ?"
        return database.execute(query, (BUCKET, key + DOMAIN)).fetchone() is not None

    def seen(self, key, begin):
        """Returns the seconds from `begin` until 99% of the nodes have the key, and until all of them do."""
        missing, nearly = list(self.open), None
        end = time.monotonic() + LIMIT
        while missing:
            missing = [one for one in missing if not self.has(one, key)]
            now = time.monotonic()
            if nearly is None and len(missing) <= len(self.open) // 100:
                nearly = now - begin
            if now > end:
                sys.exit("bench: %d nodes have no %s after %d s" % (len(missing), key, LIMIT))
            time.sleep(0.002)
        return nearly, now - begin


def nameserver(protos):
    import grpc
    from grpc_tools import protoc

    # grpc_tools includes the well-known protobuf types. The generated code goes to a temporary directory.
    folder = tempfile.mkdtemp()
    include = os.path.join(os.path.dirname(protoc.__file__), "_proto")
    arguments = ["", "-I" + protos, "-I" + include, "--python_out=" + folder]
    if protoc.main(arguments + ["stellar/nameserver/v1/nameserver.proto"]) != 0:
        sys.exit("bench: protoc failed")
    sys.path.insert(0, folder)
    from stellar.nameserver.v1 import nameserver_pb2 as messages

    def client(node):
        channel = grpc.insecure_channel("unix:%s/state/stellar.sock" % node, [("grpc.default_authority", "localhost")])
        name = "/stellar.services.nameserver.v1.Nameserver/Create"
        return channel.unary_unary(
            name, request_serializer=messages.CreateRequest.SerializeToString, response_deserializer=lambda data: data
        )

    return messages, client


def writes(directory, protos, count):
    messages, client = nameserver(protos)
    databases = Databases(directory)
    size = len(databases.open)
    clients = [client(node) for node in nodes(directory)]
    run_id = "%d-" % os.getpid()

    def write(call, key):
        record = messages.Record(type=messages.TXT, value=os.urandom(50).hex())
        return call.future(messages.CreateRequest(name=key + DOMAIN, records=[record]))

    write(clients[0], run_id + "warm").result()
    databases.seen(run_id + "warm", time.monotonic())
    nearly, whole = [], []
    for number in range(count):
        key = "%sone-%d" % (run_id, number)
        begin = time.monotonic()
        write(clients[number % size], key).result()
        some, every = databases.seen(key, begin)
        nearly.append(some)
        whole.append(every)
        time.sleep(0.2)
    show("%d nodes: a write is on 99 %% of the disks" % size, "%.2f s" % statistics.median(nearly),
         "limit %s (longest %.2f)" % ("1" if size <= 30 else "3", max(nearly)))
    show("%d nodes: a write is on all disks" % size, "%.2f s" % statistics.median(whole),
         "limit %s (longest %.2f)" % ("2" if size <= 30 else "3", max(whole)))

    rate, seconds = 1000, 30
    pending, begin = [], time.monotonic()
    for number in range(rate * seconds):
        late = begin + number / rate - time.monotonic()
        if late > 0:
            time.sleep(late)
        pending.append(write(clients[0], "%smany-%d" % (run_id, number)))
        if len(pending) > 500:
            pending.pop(0).result()
    for future in pending:
        future.result()
    took = time.monotonic() - begin
    show("%d nodes: writes per second at one of them" % size, "%.0f" % (rate * seconds / took), "goal %d" % rate)
    wait("all have all", lambda: all(have == rate * seconds for have in databases.count(run_id + "many-")))
    show("%d nodes: all of %d are on all disks after" % (size, rate * seconds),
         "%.1f s" % (time.monotonic() - begin - took))


# rest


def memory(process, file, name):
    with open("/proc/%d/%s" % (process, file)) as status:
        for line in status:
            if line.startswith(name + ":"):
                return int(line.split()[1]) / 1024
    return 0


def cpu(process):
    with open("/proc/%d/stat" % process) as stat:
        fields = stat.read().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / TICK


def traffic(hub):
    """Bytes that the nodes have sent to the bridge."""
    done = subprocess.run(["ip", "-n", hub, "-s", "-j", "link"], capture_output=True, text=True, check=True)
    links = [link for link in json.loads(done.stdout) if link["ifname"].startswith("port")]
    return sum(link["stats64"]["rx"]["bytes"] for link in links)


def rest(directory, hub, seconds):
    processes = [pid(node) for node in nodes(directory)]
    size = len(processes)
    begin = (time.monotonic(), sum(map(cpu, processes)), traffic(hub))
    time.sleep(seconds)
    end = (time.monotonic(), sum(map(cpu, processes)), traffic(hub))
    span = end[0] - begin[0]
    resident = [memory(process, "status", "VmRSS") for process in processes]
    own = [memory(process, "status", "RssAnon") for process in processes]
    show("%d nodes at rest: RSS of a daemon" % size, "%.1f MB" % statistics.median(resident),
         "limit 30 (largest %.1f; anonymous %.1f)" % (max(resident), statistics.median(own)))
    show("%d nodes at rest: CPU of all" % size, "%.0f ms/s" % ((end[1] - begin[1]) * 1000 / span), "limit 500")
    show("%d nodes at rest: bytes per second and node" % size, "%.0f" % ((end[2] - begin[2]) / span / size))


# load


def load(directory, hub, sctl, apps, replicas):
    all_nodes = nodes(directory)
    first = all_nodes[0]
    wait_for_rows(sctl, first, "cluster nodes", "alive", len(all_nodes))
    formed = time.monotonic()

    def deploy(name, count):
        service = {"name": "main", "image": "busybox", "replicas": count, "pull_policy": "missing",
                   "process": {"args": ["sleep", "100000"]}, "stop_grace_period": "1ms",
                   "update": {"min_healthy_time": "1ms"}}
        with tempfile.NamedTemporaryFile("w", suffix=".json") as file:
            json.dump({"name": name, "services": [service]}, file)
            file.flush()
            took = run(sctl, first, "deploy", "-f", file.name)[0]
        progress("deployed %s in %.0f ms" % (name, took))
        return took

    for number in range(len(run(sctl, first, "ls", "-o", "name")[1].split()), apps):
        deploy("app%d" % number, replicas)
    wait_for_rows(sctl, first, "ps", "running", apps * replicas)
    print("%d nodes, %d apps, %d replicas" % (len(all_nodes), apps, apps * replicas))
    for verb in "ls", "ps":
        show("sctl " + verb, "%.0f ms" % statistics.median(run(sctl, first, verb)[0] for _ in range(11)))
    # Until then, commands also ask the nodes that have just joined.
    time.sleep(max(formed + 30 - time.monotonic(), 0))
    times = []
    for _ in range(5):
        times.append(deploy("extra", 1))
        run(sctl, first, "rm", "extra")
        # All nodes share this machine's CPUs, and are still storing the last change.
        time.sleep(2)
    show("deploy of one more replica", "%.0f ms" % statistics.median(times))
    with sqlite3.connect("file:%s/data/stellar.db?mode=ro" % first, uri=True) as database:
        size = database.execute("SELECT page_count * page_size FROM pragma_page_count, pragma_page_size").fetchone()[0]
    show("store on one node", "%.1f MB" % (size / 1e6))
    progress("measuring the idle cost, which takes 100 s")
    # Idle connections between nodes close after a minute.
    time.sleep(70)
    rest(directory, hub, 30)


if __name__ == "__main__":
    part, directory = sys.argv[1:3]
    if part == "lists":
        lists(directory, sys.argv[3])
    elif part == "writes":
        writes(directory, sys.argv[3], int(sys.argv[4]))
    elif part == "load":
        load(directory, sys.argv[3], sys.argv[4], int(sys.argv[5]), int(sys.argv[6]))
    else:
        rest(directory, sys.argv[3], float(sys.argv[4]))
