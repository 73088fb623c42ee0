using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.CommandLine;
using System.IO;
using System.Linq;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Cli.Commands;
using CoreEngine.Cli.Config;
using CoreEngine.Model;
using CoreEngine.Recipes;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using CoreEngine.Recipes.Transactions;

namespace CoreEngine.Cli.Demo.Bank;

/// <summary>One process of the bank: a replica of the store that runs transactions for the demo's clients.</summary>
/// <remarks>The clients run in the parent, so that their history survives a SIGKILL of the coordinator. A request is a
/// line of standard input with an ID, a verb and arguments, separated by tabs. The reply repeats the ID.</remarks>
internal sealed class BankServer(ShardedStore store)
{
    internal const string CommandName = "demo-bank-replica";

    /// <summary>Keys. Begins a transaction, and returns its handle and the values.</summary>
    internal const string Read = "read";

    /// <summary>A handle, then keys and values. Returns the transaction's ID.</summary>
    internal const string Write = "write";

    /// <summary>A handle.</summary>
    internal const string Commit = "commit";

    /// <summary>A transaction's ID.</summary>
    internal const string Resolve = "resolve";

    /// <summary>Returns all keys and values at one snapshot.</summary>
    internal const string Audit = "audit";

    internal const string Split = "split";
    internal const string Map = "map";

    internal const string Ok = "ok";
    internal const string Refused = "refused";
    internal const string Unknown = "unknown";
    internal const string Error = "error";
    internal const string EndOfReply = "end";

    private static readonly StoreKey Middle = Account.KeyOf(Account.Count / 3);
    private static readonly StoreKey SplitKey = Account.KeyOf(2 * Account.Count / 3);
    private static readonly uint[] SplitReplicas = [1, 3, 5];

    /// <summary>Without replicas 2 and 3, the map has no quorum and every data group has one.</summary>
    private static readonly ShardedStoreOptions Layout = new()
    {
        MapReplicas = [1, 2, 3],
        InitialRanges = [new(new KeyRange(default, Middle), [1, 2, 4]), new(new KeyRange(Middle, null), [3, 4, 5])],

        // Short enough for commits to time out during a partition.
        Timeout = TimeSpan.FromSeconds(2),

        // Small enough for restarted replicas to install snapshots.
        Snapshots = new() { LogBytes = 256 * 1024, KeptLogBytes = 64 * 1024 },
    };

    /// <summary>At most one for each client.</summary>
    private readonly ConcurrentDictionary<string, Transaction> _open = new();

    internal static Command CreateCommand()
    {
        var config = new Option<string>("--config") { Required = true };
        var command = new Command(CommandName, "Runs a replica of 'demo --bank' until standard input ends.")
        {
            config, new Option<bool>("--stop-with-parent"),
        };
        command.Hidden = true;
        command.SetAction((parsed, _) => RunAsync(parsed.GetRequiredValue(config)));
        return command;
    }

    private static async Task<int> RunAsync(string path)
    {
        using var console = new ReplicaConsole();
        await using Engine engine = await Engine.OpenAsync(ReplicaConfigReader.Load(path).ToEngineOptions(console.Log));
        await using ShardedStore store = await ShardedStore.OpenAsync(engine, "bank", Layout);
        var server = new BankServer(store);
        using var input = new StreamReader(Console.OpenStandardInput());
        await Console.Out.WriteLineAsync($"{ReplicaConsole.ReadyWord} replica {engine.Replica}");
        while (await input.ReadLineAsync() is { } line)
        {
            _ = server.ReplyAsync(line.Split('\t'));
        }

        return ExitCode.Ok;
    }

    private static string[] Describe(TransactionResult result) => result.Outcome switch
    {
        Outcome.Committed => [Ok],
        Outcome.Refused => [Refused, $"{result.Refusal}"],
        _ => [Unknown, $"{result.Refusal}"],
    };

    private static string Describe(RangeAssignment range) =>
        $"{range.Range,-30} on replicas {string.Join(", ", range.Replicas)}";

    private async Task ReplyAsync(string[] request)
    {
        string[] reply;
        try
        {
            reply = await ExecuteAsync(request[1..]);
        }
        catch (StoreException error)
        {
            reply = [Refused, $"{error.Refusal}"];
        }
        catch (Exception error)
        {
            // A background task: the error becomes the reply, and fails the demo.
            reply = [Error, $"{error}".ReplaceLineEndings(" ")];
        }

        await Console.Out.WriteLineAsync($"{request[0]}\t{string.Join('\t', reply)}\t{EndOfReply}");
    }

    private async Task<string[]> ExecuteAsync(string[] request) => request switch
    {
        [Read, .. string[] keys] => await ReadAsync(keys),
        [Write, string handle, .. string[] pairs] => Put(handle, pairs),
        [Commit, string handle] => _open.TryRemove(handle, out Transaction? transaction)
            ? Describe(await transaction.CommitAsync())
            : [Unknown, "the replica has restarted"],
        [Resolve, string id] => Describe(await store.ResolveAsync(TransactionId.Parse(id))),
        [Audit] => await AuditAsync(),
        [Split] => await SplitAsync(),
        [Map] => await MapAsync(),
        _ => [Error, "invalid request"],
    };

    private async Task<string[]> ReadAsync(string[] keys)
    {
        Transaction transaction = store.BeginTransaction();
        List<string> reply = [Ok, $"{Guid.NewGuid()}"];
        foreach (string key in keys)
        {
            reply.Add(Encoding.UTF8.GetString(await transaction.GetAsync(key) ?? []));
        }

        _open[reply[1]] = transaction;
        return [.. reply];
    }

    private string[] Put(string handle, string[] pairs)
    {
        if (!_open.TryGetValue(handle, out Transaction? transaction))
        {
            return [Refused, "the replica has restarted"];
        }

        foreach (string[] pair in pairs.Chunk(2))
        {
            transaction.Put(pair[0], Encoding.UTF8.GetBytes(pair[1]));
        }

        return [Ok, $"{transaction.Id}"];
    }

    private async Task<string[]> AuditAsync()
    {
        List<string> reply = [Ok];
        await using StoreSnapshot snapshot = store.OpenSnapshot();
        await foreach ((StoreKey key, byte[] value) in snapshot.ScanAsync(KeyRange.All))
        {
            reply.AddRange(Encoding.UTF8.GetString(key.Span), Encoding.UTF8.GetString(value));
        }

        return [.. reply];
    }

    /// <summary>Starts the split unless it has started, and returns ok once it is complete.</summary>
    private async Task<string[]> SplitAsync()
    {
        MapResult result = await store.GetMapAsync();
        if (result is { Outcome: MapOutcome.Completed, Map: { Moving: null, Ranges.Count: 2 } map })
        {
            result = await store.SplitAsync(SplitKey, map.Version, SplitReplicas);
        }

        return [result is { HasMap: true, Map: { Moving: null, Ranges.Count: 3 } } ? Ok : Unknown, $"{result}"];
    }

    private async Task<string[]> MapAsync() => await store.GetMapAsync() switch
    {
        { Outcome: MapOutcome.Completed, Map: var map } =>
        [
            Ok,
            $"{$"map, version {map.Version}",-30} on replicas {string.Join(", ", Layout.MapReplicas!)}",
            .. map.Ranges.Select(Describe),
            .. map.Moving is { } moving ? [$"moving: {Describe(moving)}"] : Array.Empty<string>(),
        ],
        var result => [Refused, $"{result}"],
    };
}
