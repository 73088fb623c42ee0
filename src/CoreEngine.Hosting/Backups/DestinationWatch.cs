using System;
using System.IO;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;

namespace CoreEngine.Hosting.Backups;

/// <summary>Reports a backup's destination that does not respond, even if it blocks the backup's thread.</summary>
/// <param name="report">Is told how long the destination has been waited for, once for each wait.</param>
internal sealed class DestinationWatch(Action<TimeSpan> report) : IDisposable
{
    /// <summary>For opening the destination, and for each write.</summary>
    internal static readonly TimeSpan WarningAfter = TimeSpan.FromSeconds(30);

    /// <summary>A store keeps old versions for a backup, and another attempt may get a working connection.</summary>
    private static readonly TimeSpan WriteTimeout = TimeSpan.FromMinutes(10);

    private ITimer? _timer;

    /// <summary>Ends the current wait.</summary>
    public void Dispose() => Interlocked.Exchange(ref _timer, null)?.Dispose();

    /// <summary>Ends the current wait, and begins another.</summary>
    internal void Expect(TimeSpan within) => Interlocked.Exchange(
        ref _timer, Ambient.Time.CreateTimer(_ => report(within), null, within, Timeout.InfiniteTimeSpan))?.Dispose();

    /// <summary>Takes a backup. The time that the engine needs for it does not count.</summary>
    /// <param name="engine">The source.</param>
    /// <param name="destination">Stays open.</param>
    /// <param name="commit">The time for what follows, which may be the whole upload.</param>
    /// <param name="stop">Also ends a write that ignores it.</param>
    internal async Task<BackupSummary> BackUpAsync(
        Engine engine, Stream destination, TimeSpan commit, CancellationToken stop)
    {
        Dispose();
        try
        {
            using var watched = new WatchedStream(destination, this);
            return await engine.BackupAsync(watched, null, false, stop).ConfigureAwait(false);
        }
        finally
        {
            Expect(commit);
        }
    }

    private async Task WatchAsync(Func<Task> write, CancellationToken stop)
    {
        Expect(WarningAfter);
        Task? writing = null;
        try
        {
            writing = write();
            await writing.WaitAsync(WriteTimeout, Ambient.Time, stop).ConfigureAwait(false);
        }
        catch (TimeoutException) when (writing is { IsCompleted: false })
        {
            throw new IOException($"Its destination accepted nothing for {WriteTimeout.TotalMinutes:0} minutes.");
        }
        finally
        {
            Dispose();
        }
    }

    /// <summary>Has what <see cref="Engine.BackupAsync"/> uses: asynchronous writes, and a flush.</summary>
    private sealed class WatchedStream(Stream destination, DestinationWatch watch) : Stream
    {
        public override bool CanRead => false;

        public override bool CanSeek => false;

        public override bool CanWrite => true;

        public override long Length => throw new NotSupportedException();

        public override long Position { get => Length; set => throw new NotSupportedException(); }

        public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken) =>
            new(watch.WatchAsync(() => destination.WriteAsync(buffer, cancellationToken).AsTask(), cancellationToken));

        public override Task FlushAsync(CancellationToken cancellationToken) =>
            watch.WatchAsync(() => destination.FlushAsync(cancellationToken), cancellationToken);

        public override void Flush() => throw new NotSupportedException();

        public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

        public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

        public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

        public override void SetLength(long value) => throw new NotSupportedException();
    }
}
