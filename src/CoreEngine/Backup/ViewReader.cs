using System;
using System.Diagnostics.CodeAnalysis;
using System.IO;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Ring;

namespace CoreEngine.Backup;

/// <summary>Reads a view's bytes at a backup's pace, or moves the rest to a file so that the view can close.</summary>
[SuppressMessage("Usage", "CA2213", Justification = "the semaphore has no wait handle, and the source no timer")]
internal sealed class ViewReader(Stream view) : IDisposable
{
    private const int PollMs = 250;
    private const int StallMs = 10_000;

    private readonly SemaphoreSlim _gate = new(1);
    private readonly CancellationTokenSource _disposed = new();
    private Task<Stream> _source = Task.FromResult(view);
    private long _readAtMs = HeapBudget.NowMs;

    /// <summary>The backup has not asked for bytes for so long that its destination may hang.</summary>
    internal bool IsStalled => HeapBudget.NowMs - Volatile.Read(ref _readAtMs) > StallMs;

    public void Dispose() => _disposed.Cancel();

    /// <param name="isTooCostly">Is polled until it holds.</param>
    /// <param name="directory">For the file.</param>
    /// <param name="release">Closes the view once it is not read any more, also if the file cannot be written.</param>
    internal void SpoolWhen(Func<bool> isTooCostly, string directory, Action release) =>
        _ = WatchAsync(isTooCostly, directory, release);

    /// <returns>Fewer bytes than fit only at the end.</returns>
    internal async ValueTask<int> FillAsync(Memory<byte> target, CancellationToken token)
    {
        await _gate.WaitAsync(token).ConfigureAwait(false);
        try
        {
            Stream source = await _source.WaitAsync(token).ConfigureAwait(false);
            return await source.ReadAtLeastAsync(target, target.Length, throwOnEndOfStream: false, token)
                .ConfigureAwait(false);
        }
        finally
        {
            Volatile.Write(ref _readAtMs, HeapBudget.NowMs);
            _ = _gate.Release();
        }
    }

    private async Task WatchAsync(Func<bool> isTooCostly, string directory, Action release)
    {
        while (!isTooCostly())
        {
            await Ambient.Delay(PollMs, _disposed.Token).ConfigureAwait(false);
        }

        await _gate.WaitAsync(_disposed.Token).ConfigureAwait(false);
        _source = SpoolAsync(directory);
        _ = _gate.Release();
        await ((Task)_source).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        release();
    }

    private async Task<Stream> SpoolAsync(string directory)
    {
        FileStream file = PrivateFiles.CreateScratch(directory);

        // Closing the handle flushes nothing, so it cannot fail on a full disk.
        _ = _disposed.Token.Register(file.SafeFileHandle.Dispose);
        await view.CopyToAsync(file, _disposed.Token).ConfigureAwait(false);
        file.Position = 0;
        return file;
    }
}
