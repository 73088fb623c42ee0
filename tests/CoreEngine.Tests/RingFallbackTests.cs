// Goal: io_uring that fails after a successful probe costs Auto nothing but speed. Method: a ring that reports ENOMEM
// during recovery or on the shard thread.
using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO.Ring;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests;

public sealed class RingFallbackTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Auto_falls_back_and_logs_why_but_IoUring_does_not_open(bool onShardThread)
    {
        var log = new ConcurrentQueue<string>();
        var taps = new EngineTaps(static core => core, static transport => transport)
        {
            Ring = (_, ring) => ring is UringIoRing ? new RefusedRing(ring, onShardThread) : ring,
        };
        await using Cluster cluster = await Cluster.OpenAsync(
            1, options => options with { Taps = taps, Log = log.Enqueue, Shards = 2 });
        _ = await cluster.LeaderAsync();
        Assert.StartsWith("portable ring", cluster.Engine(1).Backends, StringComparison.Ordinal);
        await cluster.StopAsync(1);
        Assert.Contains(log, static line => line.Contains("io_uring is not used", StringComparison.Ordinal));
        _ = await Assert.ThrowsAsync<EngineOpenException>(
            async () => await Engine.OpenAsync(cluster.OptionsOf(1) with { DiskRing = DiskRing.IoUring }));
    }

    private sealed class RefusedRing(IIoRing ring, bool onShardThread) : IIoRing
    {
        private readonly Thread _opener = Thread.CurrentThread;

        public string Description => ring.Description;

        private IIoRing Granted => onShardThread && Thread.CurrentThread == _opener
            ? ring
            : throw new UringUnavailableException("ENOMEM");

        public IReadOnlyList<string> ListFiles() => ring.ListFiles();

        public bool TryEnqueue(in IoOp op, ulong token) => ring.TryEnqueue(op, token);

        public void Submit() => Granted.Submit();

        public int SubmitAndReap(Span<IoEvent> events, long timeoutNs) => Granted.SubmitAndReap(events, timeoutNs);

        public void Wake() => ring.Wake();

        public void Dispose() => ring.Dispose();
    }
}
