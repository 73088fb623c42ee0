using System;
using System.IO.Pipelines;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model;
using CoreEngine.Snapshots;

namespace CoreEngine.Feed;

/// <summary>Streams the application's part of a snapshot file to a consumer, no faster than it reads.</summary>
internal sealed class SnapshotStream
{
    private const int PauseBytes = 256 * 1024;

    private readonly GroupFeed _feed;
    private readonly SnapshotRead _read;
    private readonly Pipe _pipe;
    private volatile bool _isClosed;

    internal SnapshotStream(GroupFeed feed, SnapshotFile file, FeedOrigin origin)
    {
        (_feed, _read, Origin) = (feed, new SnapshotRead(file), origin);
        _pipe = new WorkerScheduler(feed.Workers).CreatePipe(PauseBytes);
    }

    internal FeedOrigin Origin { get; }

    internal SnapshotManifest Manifest => _read.File.Manifest;

    /// <summary>The consumer knows that it has got a snapshot.</summary>
    internal bool IsNoticed { get; private set; }

    /// <summary>Why the stream ended early, if it did.</summary>
    internal FeedException? Error { get; private set; }

    internal PipeReader Notice()
    {
        IsNoticed = true;
        return _pipe.Reader;
    }

    /// <summary>Opens the file and starts to stream it. Returns false if it has been replaced or is unreadable.
    /// </summary>
    internal async ValueTask<bool> TryStartAsync(CancellationToken cancellationToken)
    {
        byte[]? first = Manifest.Chunks == 0 ? [] : await ReadChunkAsync(cancellationToken).ConfigureAwait(false);
        if (first is not null)
        {
            _ = PumpAsync(first);
        }

        return first is not null;
    }

    /// <summary>Called once the consumer no longer reads the stream.</summary>
    internal void Close()
    {
        _isClosed = true;
        _pipe.Writer.CancelPendingFlush();
        _feed.Post(() => _feed.Snapshots.Close(_read));
    }

    private ValueTask<byte[]?> ReadChunkAsync(CancellationToken cancellationToken)
    {
        var done = new FeedCompletion<byte[]>(_feed.Workers);
        _feed.Post(() => _feed.Snapshots.Request(_read, done), done.Refuse);
        return done.WaitAsync(cancellationToken);
    }

    private async Task PumpAsync(byte[]? chunk)
    {
        var decoder = new ChunkDecoder(Manifest, _pipe.Writer);
        var lost = new Refusal(RefusalCode.FeedSnapshotLost, Manifest.Index);
        FeedException? error = null;
        try
        {
            while (!decoder.IsAtEnd && chunk is not null)
            {
                await decoder.DecodeAsync(chunk).ConfigureAwait(false);
                chunk = decoder.IsAtEnd || _isClosed ? null : await ReadChunkAsync(default).ConfigureAwait(false);
            }

            error = decoder.IsAtEnd ? null : new FeedException(lost);
        }
        catch (Exception failure)
        {
            // After any failure, the reader must not wait forever or mistake a partial snapshot for a whole one.
            error = failure as FeedException ?? new FeedException(lost, failure);
        }

        Error = error;
        await _pipe.Writer.CompleteAsync(error).ConfigureAwait(false);
    }
}
