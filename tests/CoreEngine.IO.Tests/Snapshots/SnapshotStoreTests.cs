using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Snapshots;
using CoreEngine.IO.Tests.Log;
using CoreEngine.Model.Certificates;
using Xunit;

namespace CoreEngine.IO.Tests.Snapshots;

/// <summary>Files of snapshots come and go under names that may come again.</summary>
public sealed class SnapshotStoreTests
{
    private const string Five = "snap-00000001-0000000000000005";

    /// <summary>Regression: while an outdated file was being removed a new one took its name. The new one
    /// was removed instead, and the shard stopped.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void AFileThatTakesAnOldName_IsNotRemovedInItsPlace(bool isRemovalLate)
    {
        using var ring = new HeldRing();
        using var store = new SnapshotStore(ring);
        SnapshotFile old = Write(store, ring, group: 1, index: 5);
        store.DeleteNewest(old.Manifest.Group);
        ring.IsHeld = op => op.Kind == IoKind.Delete && isRemovalLate;

        // Another group's snapshot has the store remove what is outdated.
        _ = Write(store, ring, group: 2, index: 1);
        Assert.Equal(isRemovalLate, ring.ListFiles().Contains(Five));
        var sink = Begin(store, ring, group: 1, index: 5);
        Assert.Equal(!isRemovalLate, sink.State == SinkState.Published);
        ring.IsHeld = static _ => false;
        Settle(store, ring);
        Assert.Equal(SinkState.Published, sink.State);
        Assert.Contains(Five, ring.ListFiles());
        Assert.Equal(Five, store.Newest(1)?.Name);
    }

    /// <summary>An outdated file whose removal is due stays while a new one is about to take its name.</summary>
    [Fact]
    public void ANameThatIsBeingTaken_IsNotRemoved()
    {
        using var ring = new HeldRing();
        using var store = new SnapshotStore(ring);
        store.DeleteNewest(Write(store, ring, group: 1, index: 5).Manifest.Group);
        ring.IsHeld = static op => op.Kind == IoKind.SyncDirectory;
        var sink = Begin(store, ring, group: 1, index: 5);
        store.Publish(new SnapshotFile(Manifest(2, 1), "snap-00000002-0000000000000001"));
        Settle(store, ring);
        Assert.Equal(SinkState.Finishing, sink.State);
        ring.IsHeld = static _ => false;
        Settle(store, ring);
        Assert.Equal(SinkState.Published, sink.State);
        Assert.Contains(Five, ring.ListFiles());
    }

    /// <summary>It may be the only copy: a read can fail once, and its configuration may be intact.</summary>
    [Theory]
    [InlineData(5)]
    [InlineData(6)]
    public void ACorruptFile_StaysUntilItsReplacementIsDurable(ulong index)
    {
        using var ring = new HeldRing();
        using var store = new SnapshotStore(ring);
        store.Discard(Write(store, ring, group: 1, index: 5));
        SnapshotFile other = Write(store, ring, group: 2, index: 1);
        Assert.Null(store.Newest(1));
        Assert.Contains(Five, ring.ListFiles());

        SnapshotFile replacement = Write(store, ring, group: 1, index);
        Assert.Equal([replacement.Name, other.Name], ring.ListFiles().Order(StringComparer.Ordinal));
        Assert.Null(store.CorruptOf(1));
    }

    /// <summary>The store reports a failed write or sync whether or not anybody still wants the snapshot.</summary>
    [Theory]
    [InlineData(false, false, Errno.Io)]
    [InlineData(false, true, Errno.Io)]
    [InlineData(true, false, Errno.Io)]
    [InlineData(true, true, Errno.Io)]
    [InlineData(false, false, Errno.NoSpace)]
    [InlineData(true, true, Errno.NoSpace)]
    public void AFailedWriteOrSync_IsAFaultUnlessTheDiskIsFull(bool isSync, bool isAborted, int errno)
    {
        IoKind kind = isSync ? IoKind.Sync : IoKind.Write;
        using var ring = new HeldRing { IsHeld = op => op.Kind == kind };
        using var store = new SnapshotStore(ring);
        SnapshotSink sink = Begin(store, ring, group: 1, index: 5);
        if (isAborted)
        {
            sink.Abort();
        }

        ring.Fail(kind, errno);
        ring.IsHeld = static _ => false;
        Settle(store, ring);
        Assert.Equal(SinkState.Closed, sink.State);
        Assert.Empty(ring.ListFiles());
        Assert.Equal(errno == Errno.Io, store.Fault is not null);
    }

    private static SnapshotFile Write(SnapshotStore store, HeldRing ring, uint group, ulong index)
    {
        SnapshotSink sink = Begin(store, ring, group, index);
        Assert.Equal(SinkState.Published, sink.State);
        return sink.File!;
    }

    private static SnapshotSink Begin(SnapshotStore store, HeldRing ring, uint group, ulong index)
    {
        var sink = new SnapshotSink(store, SnapshotFormat.TemporaryOf(group));
        Settle(store, ring);
        sink.Finish(Manifest(group, index));
        Settle(store, ring);
        return sink;
    }

    private static SnapshotManifest Manifest(uint group, ulong index) => new(
        index, 1, 0, new CommitCertificate { Group = group }, 0, 0, SnapshotFormat.FirstChunk, 0, 0, 0, 0);

    private static void Settle(SnapshotStore store, HeldRing ring)
    {
        var events = new IoEvent[8];
        for (int count = 1; count > 0;)
        {
            count = ring.SubmitAndReap(events, 0);
            foreach (IoEvent ended in events.AsSpan(0, count))
            {
                Assert.True(store.OnEvent(ended));
            }
        }
    }

    /// <summary>A disk in memory that leaves some operations for later.</summary>
    private sealed class HeldRing : IIoRing
    {
        private readonly MemoryIoRing _ring = new();
        private readonly List<(IoOp Op, ulong Token)> _held = [];

        internal Func<IoOp, bool> IsHeld { get; set; } = static _ => false;

        public string Description => _ring.Description;

        internal void Fail(IoKind kind, int errno) =>
            _ring.Fault = op => op.Kind == kind ? (FaultKind.Fail, errno) : null;

        public IReadOnlyList<string> ListFiles() => _ring.ListFiles();

        public bool TryEnqueue(in IoOp op, ulong token)
        {
            if (IsHeld(op))
            {
                _held.Add((op, token));
                return true;
            }

            return _ring.TryEnqueue(op, token);
        }

        public int SubmitAndReap(Span<IoEvent> events, long timeoutNs)
        {
            foreach ((IoOp op, ulong token) in _held.FindAll(held => !IsHeld(held.Op)))
            {
                _ = _held.Remove((op, token));
                _ = _ring.TryEnqueue(op, token);
            }

            return _ring.SubmitAndReap(events, timeoutNs);
        }

        public void Wake() => _ring.Wake();

        public void Dispose() => _ring.Dispose();
    }
}
