#!/usr/bin/env python3
"""Compares builds of the engine where a machine has other work: clusters of all builds run side by side and are
measured in turn, row after row, within the same minutes. Rates say little there; processor time per proposal, by kind
of thread, and proposals per write do.

  bench/ab.py --tool PATH/CoreEngine.Cli old=DIR new=DIR --rows a16/64 a16/16384 t16/1024

DIR is an output folder of bench/CoreEngine.Load; a row is awaited, inline (the same, resumed on the shard's
thread) or ticket, payload, outstanding. Needs Linux."""
import argparse
import json
import math
import os
import random
import shutil
import socket
import statistics
import subprocess
import tempfile
import time

COLUMNS = ['rate', 'p50_us', 'p99_us', 'cpu', 'leader', 'hosts', 'followers', 'compiler', 'per_write', 'sleeps']


def free_ports(count):
    ports = []
    while len(ports) < count:
        port = random.randint(10000, 30000)
        with socket.socket() as probe:
            if port not in ports and probe.connect_ex(('127.0.0.1', port)) != 0:
                ports.append(port)
    return ports


def kind_of(thread, leads):
    if 'Tiered' in thread:
        return 'compiler'
    if not leads:
        return 'followers'
    return 'hosts' if 'TP Worker' in thread else 'leader'


class Replica:
    def __init__(self, build, number, home, ports, shape):
        arguments = ['replica', '--id', str(number), '--directory', home, '--ports', ','.join(map(str, ports)),
                     '--queue-bytes', str(4 << 20), '--shape', json.dumps(shape)]
        self.process = subprocess.Popen([os.path.join(build, 'CoreEngine.Load'), *arguments], text=True,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)

    def send(self, **command):
        self.process.stdin.write(json.dumps(command) + '\n')
        self.process.stdin.flush()

    def receive(self):
        reply = json.loads(self.process.stdout.readline() or '{"error": "the replica has ended"}')
        if reply.get('error'):
            raise SystemExit(reply['error'])
        return reply

    def ask(self, **command):
        self.send(**command)
        return self.receive()

    def threads(self):
        """Name, nanoseconds on a processor and voluntary switches of each thread."""
        found = {}
        base = f'/proc/{self.process.pid}/task'
        for thread in os.listdir(base):
            try:
                name = open(f'{base}/{thread}/comm').read().strip()
                cpu = int(open(f'{base}/{thread}/schedstat').read().split()[0])
                status = open(f'{base}/{thread}/status').read()
                found[thread] = (name, cpu, int(status.split('\nvoluntary_ctxt_switches:')[1].split()[0]))
            except (FileNotFoundError, ProcessLookupError):
                pass
        return found


class Cluster:
    def __init__(self, build, tool, home, shape):
        homes = [os.path.join(home, f'replica-{number}') for number in (1, 2, 3)]
        subprocess.run([tool, 'format', *homes], check=True, stdout=subprocess.DEVNULL)
        ports = free_ports(3)
        self.replicas = [Replica(build, i + 1, homes[i], ports, shape) for i in range(3)]
        self.runs = 0
        for replica in self.replicas:
            replica.receive()
        for _ in range(3 if 'groups' in shape else 0):
            time.sleep(3)
            self.replicas[self.leader()].ask(verb='lead')

    def leader(self):
        deadline = time.monotonic() + 60
        while time.monotonic() < deadline:
            seen = [replica.ask(verb='status')['status'] for replica in self.replicas]
            leads = [i for i, status in enumerate(seen) if status['role'] == 'Leader']
            if leads and all(status['leader'] == leads[0] + 1 for status in seen):
                return leads[0]
            time.sleep(0.05)
        raise SystemExit(f'no leader: {seen}')

    def measure(self, row, seconds):
        form, payload, outstanding = row
        place = self.leader()
        leader, follower = self.replicas[place], self.replicas[place - 1]
        self.runs += 1
        leader.ask(verb='run', form=form, payload=payload, outstanding=outstanding, run=self.runs,
                   warm_seconds=0.5, seconds=seconds)
        writes = follower.ask(verb='writes')['at']
        before = [replica.threads() for replica in self.replicas]
        start = time.monotonic()
        time.sleep(seconds * 0.95)
        after = [replica.threads() for replica in self.replicas]
        passed = time.monotonic() - start
        writes = follower.ask(verb='writes')['at'] - writes
        run = leader.receive()['run']
        if run.get('violation'):
            print('not counted:', run['violation'])
            return None
        done = max(1.0, run['rate'] * passed)
        result = dict.fromkeys(COLUMNS, 0.0) | {key: run[key] for key in ('rate', 'p50_us', 'p99_us')}
        for i, threads in enumerate(after):
            for thread, (name, cpu, sleeps) in threads.items():
                _, cpu_before, sleeps_before = before[i].get(thread, (name, 0, 0))
                kind = kind_of(name, i == place)
                result[kind] += (cpu - cpu_before) / done
                result['cpu'] += 0 if kind == 'compiler' else (cpu - cpu_before) / done
                result['sleeps'] += (sleeps - sleeps_before) / max(1, writes)
        result['per_write'] = done / max(1, writes)
        return result

    def close(self):
        for replica in self.replicas:
            replica.process.stdin.close()
        for replica in self.replicas:
            try:
                replica.process.wait(20)
            except subprocess.TimeoutExpired:
                replica.process.kill()


def row_of(text):
    form, rest = {'a': 'awaited', 'i': 'inline', 't': 'ticket'}[text[0]], text[1:].split('/')
    return form, int(rest[0]), int(rest[1])


def print_ratios(results: dict, rows: list, names: list[str]) -> None:
    """Pairs each build with the first one round by round, which cancels drift that is slower than a round."""
    for row, name in ((row, name) for row in rows for name in names[1:]):
        base, other = results.get((row, names[0]), {}), results.get((row, name), {})
        logs = [math.log(other[i]['rate'] / base[i]['rate']) for i in base if i in other]
        if len(logs) > 1:
            mean, margin = statistics.mean(logs), 2 * statistics.stdev(logs) / math.sqrt(len(logs))
            print(f'{row[0]} {row[1]}/{row[2]}: {name} / {names[0]} = {math.exp(mean):.3f}, the geometric mean of '
                  f'{len(logs)} rounds ({math.exp(mean - margin):.3f} to {math.exp(mean + margin):.3f} within two '
                  'standard errors)')


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('builds', nargs='+', metavar='NAME=DIR')
    parser.add_argument('--tool', required=True, help='the command-line tool, which formats directories')
    parser.add_argument('--rows', nargs='+', type=row_of, default=[row_of('a16/1024')])
    parser.add_argument('--seconds', type=float, default=2)
    parser.add_argument('--rounds', type=int, default=5)
    parser.add_argument('--warm', type=float, default=20, help='seconds at most, until little is compiled any more')
    parser.add_argument('--ring', default='auto')
    parser.add_argument('--transport', default='auto')
    parser.add_argument('--memory', action='store_true', help='the twin that waits for no medium')
    parser.add_argument('--groups', type=int, help='spreads the writes over this many groups, led by one replica')
    options = parser.parse_args()
    shape = {'ring': options.ring, 'transport': options.transport, 'is_in_memory': options.memory}
    shape |= {'groups': options.groups} if options.groups else {}
    home = tempfile.mkdtemp(prefix='ab-', dir='.')
    clusters = {}
    try:
        for name, build in (build.split('=', 1) for build in options.builds):
            clusters[name] = Cluster(os.path.abspath(build), options.tool, os.path.join(home, name), shape)
        for cluster in clusters.values():
            end = time.monotonic() + options.warm
            while time.monotonic() < end:
                seen = [cluster.measure((form, payload, max(256, n)), 1) for form, payload, n in options.rows]
                if all(one and one['compiler'] < 0.02 * one['cpu'] for one in seen):
                    break
        results = {}
        for i in range(options.rounds):
            for row in options.rows:
                for name in sorted(clusters, reverse=i % 2 == 1):
                    if one := clusters[name].measure(row, options.seconds):
                        results.setdefault((row, name), {})[i] = one
        print(f"{'row':<20}{'build':<10}" + ''.join(f'{column:>11}' for column in COLUMNS))
        for (form, payload, n), name in ((row, name) for row in options.rows for name in clusters):
            seen = results.get(((form, payload, n), name), {}).values()
            medians = (statistics.median(one[column] for one in seen) for column in COLUMNS if seen)
            print(f'{form} {payload}/{n}'.ljust(20) + name.ljust(10) + ''.join(f'{value:>11.1f}' for value in medians))
        print_ratios(results, options.rows, list(clusters))
    finally:
        for cluster in clusters.values():
            cluster.close()
        shutil.rmtree(home, ignore_errors=True)


if __name__ == '__main__':
    main()
