using System;
using System.Collections.Generic;
using System.CommandLine;
using System.IO;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Administration;
using CoreEngine.Diagnostics;

namespace CoreEngine.Cli.Inspection;

/// <summary><c>coreengine rows</c>, and the syntax that it shares with <c>coreengine admin rows</c>.</summary>
internal static class RowsCommand
{
    private const int OutputBufferLength = 64 * 1024;

    internal static Command Create()
    {
        var path = new Argument<string>("PATH")
        {
            Description = "A backup, - for one on standard input, or the data directory of a stopped replica.",
        };
        var committed = Syntax.Option<bool>("--committed", "Leaves out entries that are not known to be committed.");
        var uncommitted = Syntax.Option<bool>("--uncommitted", "Applies entries that are not known to be committed.");
        return Declare(
            "Lists, reads or exports a class's rows from a backup or a stopped replica.",
            [path],
            [committed, uncommitted],
            (parsed, words, _) => RunAsync(
                parsed.GetRequiredValue(path), words, parsed.GetValue(committed), parsed.GetValue(uncommitted)));
    }

    /// <param name="leading">The arguments before each subcommand's own.</param>
    /// <param name="run">Takes the words of a <see cref="RowRequest"/>.</param>
    internal static Command Declare(
        string description,
        Argument[] leading,
        Option<bool>[] flags,
        Func<ParseResult, string[], CancellationToken, Task<int>> run)
    {
        var group = Syntax.Option<string?>("--group", "The group's name. Without it, the error lists the groups.");
        var table = new Argument<string>("TABLE") { Description = "A name that 'list' shows." };
        var key = new Argument<string>("KEY")
        {
            Description = "Plain text, or JSON for a tuple or record. Put -- before a key that starts with @ or -.",
        };
        var first = Syntax.Option<string?>("--from", "The lowest key, or the first parts of a tuple or record.");
        var last = Syntax.Option<string?>("--to", "The highest key, or the first parts of a tuple or record.");
        return new("rows", description)
        {
            Subcommand("list", "Shows each table's size and key format, and the class's other fields.", [], []),
            Subcommand("get", "Prints one row as a line of JSON.", [table, key], []),
            Subcommand("export", "Prints a table or a range as lines of JSON.", [table], [first, last]),
        };

        Command Subcommand(string name, string summary, Argument<string>[] arguments, Option<string?>[] bounds)
        {
            var command = new Command(name, summary) { group };
            Array.ForEach<Argument>([.. leading, .. arguments], command.Add);
            Array.ForEach<Option>([.. flags, .. bounds], command.Add);
            command.SetAction((parsed, stop) =>
            {
                List<string> words = [name, parsed.GetValue(group) ?? ""];
                words.AddRange(Array.ConvertAll(arguments, it => parsed.GetRequiredValue(it)));
                foreach (Option<string?> bound in bounds)
                {
                    words.AddRange(parsed.GetValue(bound) is { } text ? [bound.Name[2..], text] : []);
                }

                return run(parsed, [.. words], stop);
            });
            return command;
        }
    }

    /// <summary>The console's own writer flushes each line, and follows the locale.</summary>
    internal static StreamWriter OpenOutput() =>
        new(Console.OpenStandardOutput(), bufferSize: OutputBufferLength) { NewLine = "\n" };

    private static async Task<int> RunAsync(string path, string[] words, bool onlyCommitted, bool allowsUncommitted)
    {
        Syntax.Check(!(onlyCommitted && allowsUncommitted), "pass only one of --committed and --uncommitted");
        try
        {
            var request = RowRequest.Parse(words);
            (RowReplay replay, string source) = await ReadAsync(path, request, onlyCommitted);
            if (replay.Position == 0)
            {
                throw request.NoRows(isKnown: false);
            }

            // Either choice can give wrong rows, so the tool makes neither.
            string doubt =
                $"{replay.Unconfirmed} transaction(s) after index {replay.Committed} that may not be committed";
            if (replay.Unconfirmed > 0 && !allowsUncommitted)
            {
                throw new IOException(
                    $"{path} has {doubt}, or may have been acknowledged. Read a running replica, or pass --committed "
                    + "to leave them out or --uncommitted to apply them");
            }

            await Console.Error.WriteLineAsync(
                HostLog.Escape($"group '{request.Group}' at index {replay.Index}, from {source}"));
            if (replay.Unconfirmed > 0)
            {
                await Console.Error.WriteLineAsync($"warning: the rows include {doubt}");
            }

            await using StreamWriter output = OpenOutput();
            foreach (string line in request.Run(replay.Rows, replay.Index))
            {
                await output.WriteLineAsync(line);
            }

            return ExitCode.Ok;
        }
        catch (FormatException error)
        {
            throw new BadInputException(HostLog.Escape(error.Message), error);
        }
        catch (Exception error) when (error is InvalidDataException or EndOfStreamException)
        {
            throw new IOException(
                $"cannot read the rows in {path}: {error.Message} Use the tool of the release that wrote them.", error);
        }
    }

    private static async Task<(RowReplay, string)> ReadAsync(string path, RowRequest request, bool onlyCommitted)
    {
        if (path != "-" && !File.Exists(path))
        {
            return await new DirectoryRows(path, request, onlyCommitted).ReadAsync();
        }

        await using Stream backup = path == "-" ? Console.OpenStandardInput() : File.OpenRead(path);
        return await BackupRows.ReadAsync(backup, request, onlyCommitted);
    }
}
