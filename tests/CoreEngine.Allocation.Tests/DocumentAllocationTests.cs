using System;
using System.Buffers;
using System.IO;
using System.Linq;
using System.Security.Cryptography;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.Allocation.Tests;

/// <summary>Counter, register and set calls allocate nothing, on any thread of their replica.</summary>
public sealed class DocumentAllocationTests
{
    private const int SegmentBytes = 4 * 1024 * 1024;
    private const int Callers = 512;
    private const int CallsPerRound = 9;
    private const int StretchRounds = 8_000;
    private const int StretchesMax = 12;

    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(1);

    private long _rounds;
    private volatile bool _isDone;

    /// <param name="ballast">Enough makes the document large, so that a worker applies its changes.</param>
    [Theory]
    [InlineData(0)]
    [InlineData(20_000)]
    public async Task Mixed_reads_and_writes_allocate_nothing(int ballast)
    {
        string home = Path.Combine(AppContext.BaseDirectory, $"documents-{Guid.NewGuid():n}");
        Engine.Format(home, new ClusterId(1, 2), 1, SegmentBytes);
        var options = new EngineOptions
        {
            Replica = 1,
            Directory = home,
            Listen = FreePorts.Addresses(1)[0],
            Peers = [],
            SegmentBytes = SegmentBytes,
        };
        double bytesPerCall = double.MaxValue;
        await using (Engine engine = await Engine.OpenAsync(options))
        {
            Document document = await engine.OpenDocumentAsync(
                "calls", new DocumentOptions { Number = 7, EventBytes = 1024 * 1024, OpenTimeout = Patience });
            var change = new DocumentChange();
            Enumerable.Range(0, ballast).ToList().ForEach(i => change.Add(document.Set("b"), $"{i}"));
            Assert.Equal(Outcome.Acknowledged, (await document.CommitAsync(change)).Outcome);
            await FillLogCacheAsync(document.Register("register"));
            Task callers = Task.WhenAll(
                Enumerable.Range(0, Callers).Select(i => Task.Run(() => CallAsync(document, $"element-{i}"))));

            // Pools grow at first. What a call allocates would show in every stretch.
            for (int i = 0; i < StretchesMax && bytesPerCall >= 1 && !callers.IsCompleted; i++)
            {
                (long rounds, long bytes) = (Volatile.Read(ref _rounds), GC.GetTotalAllocatedBytes(precise: true));
                SpinWait.SpinUntil(() => Volatile.Read(ref _rounds) >= rounds + StretchRounds || callers.IsCompleted);
                bytesPerCall = (double)(GC.GetTotalAllocatedBytes(precise: true) - bytes)
                    / ((Volatile.Read(ref _rounds) - rounds) * CallsPerRound);
            }

            _isDone = true;
            await callers;
        }

        Directory.Delete(home, recursive: true);
        Assert.True(bytesPerCall < 1, $"{bytesPerCall} bytes per call");
    }

    /// <summary>A log's cache of recent entries grows to 32 MiB before it recycles.</summary>
    private static async Task FillLogCacheAsync(DocumentRegister register)
    {
        byte[] value = RandomNumberGenerator.GetBytes(16 * 1024);
        for (int i = 0; i < 45; i++)
        {
            _ = await Task.WhenAll(Enumerable.Range(0, 50).Select(_ => register.SetBytesAsync(value).AsTask()));
        }
    }

    private async Task CallAsync(Document document, string element)
    {
        var value = new ArrayBufferWriter<byte>(64);
        while (!_isDone)
        {
            DocumentReceipt added = await document.Set("set").AddAsync(element);
            Assert.True((await document.Set("set").ContainsAsync(element, DocumentRead.AtLeast(added.Token))).Value);
            Assert.True((await document.Set("set").CountAsync()).Value > 0);
            Assert.True((await document.Set("set").RemoveAsync(element)).Result == 1);
            Assert.True((await document.Set("set").RemoveBytesAsync("absent"u8)).Outcome == Outcome.Acknowledged);
            Assert.True((await document.Map("map").Counter("counter").AddAsync(1)).Result > 0);
            Assert.True((await document.Map("map").Counter("counter").ReadAsync()).Value > 0);
            Assert.True((await document.Register("register").SetAsync(element)).Outcome == Outcome.Acknowledged);
            value.ResetWrittenCount();
            Assert.True((await document.Register("register").CopyToAsync(value)).Value);
            _ = Interlocked.Increment(ref _rounds);
        }
    }
}
