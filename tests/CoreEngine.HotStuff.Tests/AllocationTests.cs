using System;
using CoreEngine.Protocol;
using CoreEngine.Protocol.HotStuff;
using Xunit;

namespace CoreEngine.HotStuff.Tests;

public class AllocationTests
{
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void Bft_Views_allocate_nothing_after_warm_up(int rounds)
    {
        var cluster = new Cluster(rounds: rounds);
        var hosts = new DirectHost[4];
        for (uint i = 0; i < hosts.Length; i++)
        {
            hosts[i] = new DirectHost(cluster, hosts, i + 1);
        }

        long now = 0;
        Assert.Equal(0, AllocationMeter.Least(() =>
        {
            ulong start = hosts[3].Core.Height;
            for (int i = 0; i < 4000; i++)
            {
                hosts[i % 4].Turn(now += Cluster.Hop / 10);
            }

            Assert.True(hosts[3].Core.Height > start + 100);
            Assert.True(hosts[3].Core.Reads.Confirmed > 0);
        }));
    }

    /// <summary>A host that itself allocates nothing.</summary>
    private sealed class DirectHost : IHotStuffHost
    {
        private readonly ByteList _inbox = new();
        private readonly DirectHost[] _hosts;
        private readonly uint _replica;
        private ulong _ticket;

        internal DirectHost(Cluster cluster, DirectHost[] hosts, uint replica)
        {
            (_hosts, _replica) = (hosts, replica);
            Core = new HotStuffCore(cluster.Options, cluster[(int)replica - 1].Committee, this, [], [], []);
        }

        public bool CanCommit => true;

        internal HotStuffCore Core { get; }

        public void Send(uint to, MessageType type, ReadOnlySpan<byte> body)
        {
            _hosts[to - 1]._inbox.Append(_replica | ((ulong)type << 8) | ((ulong)body.Length << 32));
            _hosts[to - 1]._inbox.Append(body);
        }

        public void SaveBlock(ulong height, ReadOnlySpan<byte> block) => _ticket++;

        public ulong SaveSafety(ReadOnlySpan<byte> record) => ++_ticket;

        public bool IsValidBatch(ReadOnlySpan<byte> body) => true;

        public bool Commit(in CommittedBlock block) => true;

        public void Evidence(uint replica, EvidenceKind kind, ReadOnlySpan<byte> evidence) => Assert.Fail("evidence");

        public void RollbackDetected() => Assert.Fail("rollback");

        internal void Turn(long now)
        {
            for (ReadOnlySpan<byte> rest = _inbox.Span; !rest.IsEmpty;)
            {
                int end = sizeof(ulong) + BitConverter.ToInt32(rest[4..]);
                _ = Core.Receive(rest[0], (MessageType)rest[1], rest[sizeof(ulong)..end]);
                rest = rest[end..];
            }

            _inbox.Clear();
            Core.Persisted(_ticket);
            _ = Core.TrySubmit("command"u8, out _);
            Core.Reads.Request((ulong)now);
            Core.Tick(now, now);
        }
    }
}
