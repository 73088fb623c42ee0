using System;
using System.Buffers;
using System.Collections.Generic;
using System.Globalization;
using System.IO.Pipelines;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Resp;
using CoreEngine.Feed;
using CoreEngine.Model;

namespace CoreEngine.Cli.Server;

/// <summary>Serves one connection's <c>CE.ADMIN FEED AFTER position [FOLLOW] [STALE]</c> and
/// <c>CE.ADMIN FEED NEXT</c>.</summary>
/// <remarks>The client pulls whole lines. The feed is read only a little ahead of it.</remarks>
internal sealed class FeedDownload(ServerState server) : IDisposable
{
    internal const int ConcurrentMax = 16;

    private const int FlushBytes = 64 * 1024;
    private const string Usage =
        "ERR send CE.ADMIN FEED AFTER position [FOLLOW] [STALE], then CE.ADMIN FEED NEXT until it returns nil";

    /// <summary>After this, NEXT returns no bytes, so that the client can tell an idle store from a dead server.
    /// </summary>
    private static readonly TimeSpan PollTimeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(10);

    private CancellationTokenSource? _stop;
    private PipeReader? _reader;

    /// <summary>Holds the error reply once the pipe has ended early.</summary>
    private Task<string?>? _producer;

    /// <summary>Reads a position, a log index, or <c>now</c>, for which the result is null.</summary>
    internal static bool TryParse(string text, uint group, out FeedPosition? position)
    {
        position = FeedPosition.TryParse(text, out FeedPosition parsed) ? parsed
            : ulong.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out ulong index)
            ? new FeedPosition(group, 0, index)
            : null;
        return position is not null || text.Equals("now", StringComparison.OrdinalIgnoreCase);
    }

    public void Dispose()
    {
        _stop?.Cancel();
        _stop?.Dispose();
        _reader?.Complete();
        (_stop, _reader) = (null, null);
    }

    /// <returns>The error reply, or null if the command was answered.</returns>
    internal async ValueTask<string?> AnswerAsync(string[] words, RespWriter output) =>
        Array.ConvertAll(words, static word => word.ToUpperInvariant()) switch
        {
            [_, "NEXT"] when _reader is not null => await NextAsync(_reader, output),
            [_, "AFTER", var after, .. var flags] when flags.All(static flag => flag is "FOLLOW" or "STALE") =>
                await StartAsync(after, flags.Contains("FOLLOW"), flags.Contains("STALE"), output),
            _ => Usage,
        };

    private static async Task WriteSnapshotAsync(
        FeedItem item, FeedLines lines, PipeWriter pipe, CancellationToken stop)
    {
        lines.SnapshotBegin(item);
        _ = await KeyValueSnapshot.ScanAsync(
            item.Snapshot!, lines.SnapshotKey, null, async () => await pipe.FlushAsync(stop), stop);
        lines.SnapshotEnd(item);
    }

    private async ValueTask<string?> StartAsync(string after, bool follow, bool allowStale, RespWriter output)
    {
        Dispose();
        if (!TryParse(after, server.Group.Number, out FeedPosition? position))
        {
            return "ERR the position must be that of a feed line, a log index, or NOW";
        }

        if (!allowStale)
        {
            ReadResult read = await server.Group.ReadAsync(Read.Linearizable);
            if (!read.IsGranted)
            {
                return $"{AdminCommand.RefusedWord} {read.Refusal}";
            }
        }

        // The server notices that a client has gone only when its poll ends.
        if (!await server.Feeds.WaitAsync(3 * PollTimeout))
        {
            return $"{AdminCommand.RefusedWord} {nameof(RefusalCode.TooManyFeedConsumers)}: {ConcurrentMax} feeds are "
                + "already open on this replica; end one, or use another replica";
        }

        var pipe = new Pipe(new PipeOptions(pauseWriterThreshold: 4 * FlushBytes, resumeWriterThreshold: FlushBytes));
        _reader = pipe.Reader;
        _stop = new CancellationTokenSource(IdleTimeout);
        position ??= new FeedPosition(server.Group.Number, 0, server.Group.Frontiers.Committed);
        var feed = (FeedEnumerable)server.Group.ReadFeedAsync(position.Value, follow);
        _producer = ProduceAsync(allowStale ? feed with { NeedsQuorum = false } : feed, pipe.Writer, _stop.Token);
        output.SimpleString("OK"u8);
        return null;
    }

    /// <summary>An error does not go through the pipe, because the client must first get the lines before it.</summary>
    private async Task<string?> ProduceAsync(FeedEnumerable feed, PipeWriter pipe, CancellationToken stop)
    {
        try
        {
            using var lines = new FeedLines(pipe, !server.Machine.IsByzantine);
            await using IAsyncEnumerator<FeedItem> items = feed.GetAsyncEnumerator(stop);
            while (await MoveNextAsync(items, pipe))
            {
                if (items.Current.Snapshot is null)
                {
                    lines.Command(items.Current);
                }
                else
                {
                    await WriteSnapshotAsync(items.Current, lines, pipe, stop);
                }

                _ = pipe.UnflushedBytes >= FlushBytes ? await pipe.FlushAsync(stop) : default;
            }

            return null;
        }
        catch (FeedException error)
        {
            return $"{AdminCommand.RefusedWord} {error.Message}";
        }
        catch (OperationCanceledException)
        {
            return $"{AdminCommand.RefusedWord} Closing: the feed was not read for ten minutes; resume it";
        }
        finally
        {
            server.Feeds.Release();
            await pipe.CompleteAsync();
        }

        // Lines leave as soon as no further item is ready. The enumerator is never left with a call in flight.
        async ValueTask<bool> MoveNextAsync(IAsyncEnumerator<FeedItem> items, PipeWriter pipe)
        {
            ValueTask<bool> next = items.MoveNextAsync();
            if (next.IsCompleted)
            {
                return await next;
            }

            Task<bool> pending = next.AsTask();
            await Task.WhenAll(pending, pipe.FlushAsync(stop).AsTask());
            return await pending;
        }
    }

    private async ValueTask<string?> NextAsync(PipeReader reader, RespWriter output)
    {
        _stop!.CancelAfter(IdleTimeout);
        using var poll = new CancellationTokenSource(PollTimeout);
        System.IO.Pipelines.ReadResult read;
        try
        {
            read = await reader.ReadAsync(poll.Token);
        }
        catch (OperationCanceledException)
        {
            output.Bulk([]);
            return null;
        }

        if (read is not { IsCompleted: true, Buffer.IsEmpty: true })
        {
            output.Bulk(read.Buffer.ToArray());
            reader.AdvanceTo(read.Buffer.End);
            return null;
        }

        Dispose();
        string? error = await _producer!;
        if (error is null)
        {
            output.Null();
        }

        return error;
    }
}
