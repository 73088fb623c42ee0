using System;
using System.CommandLine;
using System.IO;
using System.Linq;
using System.Text;
using System.Text.Json;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Admin;
using CoreEngine.Cli.Resp;
using CoreEngine.Cli.Server;
using CoreEngine.Model;
using Microsoft.Win32.SafeHandles;

namespace CoreEngine.Cli.Commands;

/// <summary><c>coreengine feed</c>: prints the change feed of a running replica.</summary>
internal static class FeedCommand
{
    private const int BrokenPipe = 32;

    internal static Command Create()
    {
        var after = Syntax.Option<string>(
            "--after", "0", "The position of the last line that you have, a log index, or 'now'. 0 is the start.");
        var follow = Syntax.Option<bool>("--follow", "Waits for new commands until it is interrupted.");
        var json = Syntax.Option<bool>("--json", "Prints one JSON object per line.");
        var stale = Syntax.Option<bool>("--allow-stale", "Runs without a quorum. Recent writes may be missing.");
        var command = new Command("feed", "Prints the committed commands of a running replica's key-value store.")
        {
            after, follow, json, stale,
        };
        command.SetAction((parsed, _) =>
        {
            string position = parsed.GetRequiredValue(after);
            string[] flags = [parsed.GetValue(follow) ? "FOLLOW" : "", parsed.GetValue(stale) ? "STALE" : ""];
            return FeedDownload.TryParse(position, 0, out FeedPosition? _)
                ? RunAsync(parsed, ["AFTER", position, .. flags.Where(static f => f.Length > 0)], parsed.GetValue(json))
                : throw new BadInputException(
                    "--after: must be a position such as 1-2-57-8c1f03a95be2d741, a log index, or 'now'");
        });
        return AdminConnection.AddOptions(command);
    }

    private static async Task<int> RunAsync(ParseResult parsed, string[] start, bool isJson)
    {
        using RespConnection connection = await AdminConnection.OpenAsync(parsed, CancellationToken.None);
        using var stop = new StopSignal { HasDeadline = true };
        using var handle = new SafeFileHandle(1, ownsHandle: false);
        await using Stream output = OpenOutput(handle);
        try
        {
            await CallAsync(connection, start, stop.Token);
            while (await CallAsync(connection, ["NEXT"], stop.Token) is { Type: RespReplyType.Bulk } lines)
            {
                await output.WriteAsync(isJson ? lines.Text : ToText(lines.Text));
            }
        }
        catch (OperationCanceledException error) when (!start.Contains("FOLLOW"))
        {
            throw new IOException("interrupted before the end of the feed", error);
        }
        catch (Exception error) when (error is OperationCanceledException or IOException { HResult: BrokenPipe })
        {
            // A signal or the reader's exit is the normal end of a feed that follows.
        }

        return ExitCode.Ok;
    }

    /// <summary>The console's stream hides a closed pipe, so <c>feed --follow | head</c> would never end.</summary>
    private static Stream OpenOutput(SafeFileHandle handle)
    {
        FileStream? direct = OperatingSystem.IsWindows() ? null : new FileStream(handle, FileAccess.Write, 0);
        if (direct is { CanSeek: false })
        {
            return direct;
        }

        // A FileStream would not move the file offset that this process shares with the shell.
        direct?.Dispose();
        return Console.OpenStandardOutput();
    }

    private static async Task<RespReply> CallAsync(RespConnection connection, string[] words, CancellationToken stop)
    {
        stop.ThrowIfCancellationRequested();
        RespReply reply = await connection.CallAsync(["CE.ADMIN", "FEED", .. words]).AsTask().WaitAsync(stop);
        if (reply.Type != RespReplyType.Error)
        {
            return reply;
        }

        string text = reply.String!;
        throw text.Split(' ', ':') switch
        {
            [_, nameof(RefusalCode.ForeignFeedPosition) or nameof(RefusalCode.FutureFeedPosition), ..]
                or ["NOAUTH" or "NOPERM", ..] => new BadInputException(text),
            _ => new IOException(text),
        };
    }

    /// <summary>Shows each line's position, time and operation, then its other fields, still escaped.</summary>
    private static byte[] ToText(ReadOnlyMemory<byte> lines)
    {
        var text = new StringBuilder();
        foreach (Range range in lines.Span.Split((byte)'\n'))
        {
            if (!lines[range].IsEmpty)
            {
                using var line = JsonDocument.Parse(lines[range]);
                text.AppendJoin(
                    ' ',
                    from field in line.RootElement.EnumerateObject()
                    where field.Name != "index" && !(field.Name == "type" && field.Value.ValueEquals("command"))
                    select field.Name is "type" or "position" or "time" or "op"
                        ? field.Value.GetString()
                        : $"{field.Name}={field.Value.GetRawText()}").Append('\n');
            }
        }

        return Encoding.UTF8.GetBytes(text.ToString());
    }
}
