using System;
using System.Collections.Generic;
using System.Globalization;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Resp;

namespace CoreEngine.Cli.Demo.Documents;

/// <summary>A client of the document at one replica.</summary>
/// <remarks>For one task at a time.</remarks>
internal sealed class DocumentCaller : IDisposable
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);

    private readonly RespConnection _connection;

    private DocumentCaller(uint replica, RespConnection connection)
    {
        Replica = replica;
        _connection = connection;
    }

    internal uint Replica { get; }

    /// <summary>How many changes the replica has stored without reaching a majority.</summary>
    internal int LocalOnly { get; private set; }

    internal static async Task<DocumentCaller> ConnectAsync(ServerProcess replica, CancellationToken stop) =>
        new(replica.Replica, await RespConnection.ConnectAsync(replica.Client, Patience, stop));

    /// <summary>Runs a command that must succeed, and returns its integer reply.</summary>
    internal async Task<long> NumberAsync(params string[] command)
    {
        RespReply reply = await _connection.CallAsync(command);
        return reply.Type == RespReplyType.Integer ? reply.Integer : throw Unexpected(command, reply);
    }

    /// <summary>Runs a command that must succeed, and returns its text reply.</summary>
    internal async Task<string> TextAsync(params string[] command)
    {
        RespReply reply = await _connection.CallAsync(command);
        return reply is { Type: RespReplyType.Simple or RespReplyType.Bulk, String: { } text }
            ? text
            : throw Unexpected(command, reply);
    }

    /// <summary>Makes a change that the replica must store, with or without a majority.</summary>
    internal async Task StoreAsync(params string[] command)
    {
        if (await TryAsync(command) is { } error)
        {
            throw new ClusterException($"replica {Replica} answered {string.Join(' ', command.Take(3))}: {error}");
        }
    }

    /// <summary>One command that may be refused.</summary>
    /// <returns>The error's text; null when it was done, at least at this replica.</returns>
    internal async Task<string?> TryAsync(params string[] command)
    {
        RespReply reply = await _connection.CallAsync(command);
        string? error = reply.Type == RespReplyType.Error ? reply.String : null;
        bool isLocalOnly = error?.StartsWith("LOCALONLY ", StringComparison.Ordinal) == true;
        LocalOnly += isLocalOnly ? 1 : 0;
        return isLocalOnly ? null : error;
    }

    /// <summary>What the document looks like at this replica; null while it is not open.</summary>
    internal async Task<DocumentView?> LookAsync()
    {
        Dictionary<string, string> fields = RespReply.FieldsOf(await TextAsync("INFO", "documents"));
        if (!fields.TryGetValue("digest", out string? digest))
        {
            return null;
        }

        long Number(string name) => long.Parse(fields[name], CultureInfo.InvariantCulture);
        string[] stock = await ListAsync("C.LEFT", MergeRun.Stock);
        return new DocumentView
        {
            Replica = Replica,
            Actor = Number("actor"),
            Entries = Number("entries"),
            Bytes = Number("bytes"),
            BytesSent = Number("bytes_sent"),
            Reflects = fields["reflects"],
            Digest = digest,
            Links = fields.Count(static field => field.Value.StartsWith("linked=1", StringComparison.Ordinal)),
            Cart = await ListAsync("C.SMEMBERS", MergeRun.Cart),
            Visits = await NumberAsync("C.GET", MergeRun.Visits),
            Left = long.Parse(stock[0], CultureInfo.InvariantCulture),
            Rights = long.Parse(stock[1], CultureInfo.InvariantCulture),
        };
    }

    public void Dispose() => _connection.Dispose();

    private async Task<string[]> ListAsync(params string[] command)
    {
        RespReply reply = await _connection.CallAsync(command);
        string[] elements = new string[reply.Type == RespReplyType.Array
            ? checked((int)reply.Integer) : throw Unexpected(command, reply)];
        for (int i = 0; i < elements.Length; i++)
        {
            RespReply element = await _connection.ReadAsync();
            elements[i] = element.Type == RespReplyType.Integer
                ? element.Integer.ToString(CultureInfo.InvariantCulture)
                : element.String ?? string.Empty;
        }

        return elements;
    }

    private ClusterException Unexpected(string[] command, in RespReply reply) =>
        new($"replica {Replica} answered {string.Join(' ', command.Take(3))}: {reply.String ?? "nothing"}");
}

/// <summary>The document at one replica, at one instant.</summary>
internal sealed record DocumentView
{
    internal required uint Replica { get; init; }

    /// <summary>The replica's actor ID.</summary>
    internal required long Actor { get; init; }

    internal required long Entries { get; init; }

    internal required long Bytes { get; init; }

    internal required long BytesSent { get; init; }

    internal required string Reflects { get; init; }

    internal required string Digest { get; init; }

    /// <summary>Replicas that it reaches.</summary>
    internal required int Links { get; init; }

    internal required IReadOnlyList<string> Cart { get; init; }

    internal required long Visits { get; init; }

    internal required long Left { get; init; }

    internal required long Rights { get; init; }
}
