using System;
using System.Buffers;
using System.IO;
using System.IO.Pipelines;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Resp;

namespace CoreEngine.Cli.Server;

/// <summary>Serves one connection's <c>CE.ADMIN BACKUP [STALE]</c> and <c>CE.ADMIN BACKUP NEXT</c>.</summary>
/// <remarks>The client pulls the backup in chunks, so it needs no space on the server.</remarks>
internal sealed class BackupDownload(ServerState server) : IDisposable
{
    private const int ConcurrentMax = 2;

    /// <summary>After this, NEXT returns no bytes, so that the client can tell a long snapshot from a dead server.
    /// </summary>
    private static readonly TimeSpan PollTimeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(1);

    private CancellationTokenSource? _stop;
    private PipeReader? _reader;

    public void Dispose()
    {
        _stop?.Cancel();
        _stop?.Dispose();
        _reader?.Complete();
        (_stop, _reader) = (null, null);
    }

    /// <returns>The error reply, or null if the command was answered.</returns>
    internal async ValueTask<string?> AnswerAsync(string[] words, RespWriter output) =>
        string.Join(' ', words).ToUpperInvariant() switch
        {
            "BACKUP" or "BACKUP STALE" when _reader is null => Start(words.Length > 1, output),
            "BACKUP NEXT" when _reader is not null => await NextAsync(_reader, output),
            _ => "ERR send CE.ADMIN BACKUP [STALE] once, then CE.ADMIN BACKUP NEXT until it returns nil",
        };

    private string? Start(bool allowStale, RespWriter output)
    {
        if (Interlocked.Increment(ref server.Backups) > ConcurrentMax)
        {
            Interlocked.Decrement(ref server.Backups);
            return $"{AdminCommand.RefusedWord} {ConcurrentMax} backups are already running; wait for one to end";
        }

        var pipe = new Pipe(new PipeOptions(pauseWriterThreshold: 256 * 1024, resumeWriterThreshold: 128 * 1024));
        _reader = pipe.Reader;
        _stop = new CancellationTokenSource(IdleTimeout);
        _ = ProduceAsync(pipe.Writer, allowStale, _stop.Token);
        output.SimpleString("OK"u8);
        return null;
    }

    private async Task ProduceAsync(PipeWriter pipe, bool allowStale, CancellationToken stop)
    {
        BackupException? failure = null;
        try
        {
            await using Stream stream = pipe.AsStream(leaveOpen: true);
            await server.Engine.Host.BackupAsync(stream, null, allowStale, stop);
        }
        catch (Exception error)
        {
            // A background task: the error becomes the client's reply.
            failure = new BackupException(
                stop.IsCancellationRequested ? "the backup was not read for a minute" : error.Message, error);
        }

        Interlocked.Decrement(ref server.Backups);
        await pipe.CompleteAsync(failure);
    }

    private async ValueTask<string?> NextAsync(PipeReader reader, RespWriter output)
    {
        _stop!.CancelAfter(IdleTimeout);
        using var poll = new CancellationTokenSource(PollTimeout);
        try
        {
            System.IO.Pipelines.ReadResult read = await reader.ReadAsync(poll.Token);
            if (read is { IsCompleted: true, Buffer.IsEmpty: true })
            {
                output.Null();
                Dispose();
                return null;
            }

            output.Bulk(read.Buffer.ToArray());
            reader.AdvanceTo(read.Buffer.End);
        }
        catch (OperationCanceledException)
        {
            output.Bulk([]);
        }
        catch (BackupException error)
        {
            Dispose();
            return $"{AdminCommand.RefusedWord} {error.Message}";
        }

        return null;
    }
}
