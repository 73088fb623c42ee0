using System;
using System.IO;
using System.Linq;
using System.Net;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Cli.Documents;
using CoreEngine.Cli.KeyValue;
using CoreEngine.Cli.Resp;
using CoreEngine.Cli.Server;
using CoreEngine.Cli.Sockets;
using CoreEngine.IO.Pools;
using CoreEngine.Model;

namespace CoreEngine.Cli.Tests.Server;

/// <summary>A cluster of one in this process, on a real directory, served over RESP on a free port.</summary>
internal sealed class ServedReplica : IAsyncDisposable
{
    private readonly ScratchDirectory _directory;
    private readonly Engine _engine;
    private readonly RespServer _server;

    private ServedReplica(ScratchDirectory directory, Engine engine, ServerState state, RespServer server)
    {
        State = state;
        _directory = directory;
        _engine = engine;
        _server = server;
    }

    /// <summary>What the server's sessions share.</summary>
    internal ServerState State { get; }

    internal IPEndPoint Endpoint => _server.Endpoint;

    /// <summary>What its sessions hand on to each other.</summary>
    internal ColdPool<SessionParts> Parts => _server.Parts;

    internal SocketLoop Loop => _server.Loop;

    internal static async Task<ServedReplica> StartAsync(
        int connectionsMax = 64, long heapBytes = long.MaxValue, Action<string>? log = null, long heapInUse = 0,
        ClientSecurity? security = null, int? featureLevel = null,
        IPAddress? listen = null, bool isPortable = false, Stream? backup = null)
    {
        const long SegmentBytes = 4 * 1024 * 1024;
        var directory = new ScratchDirectory();
        var options = new EngineOptions
        {
            Replica = 1,
            Directory = directory.Path,
            Listen = new IPEndPoint(IPAddress.Loopback, 0),
            SegmentBytes = SegmentBytes,
            MemoryBudgetBytes = heapInUse < heapBytes ? null : 1,
        };
        options = featureLevel is { } level ? options with { FeatureLevel = level } : options;
        if (backup is null)
        {
            Engine.Format(directory.Path, new ClusterId(1, 2), 1, SegmentBytes);
        }
        else
        {
            _ = await Engine.RestoreAsync(backup, options);
        }

        Engine engine = await Engine.OpenAsync(options);
        var machine = new KeyValueMachine(new KeyValueStoreOptions());
        Group group = await engine.OpenGroupAsync("kv", machine, GroupOptions.Raft());

        // The leader's first entry: from then on reads are answered, not refused for want of a leader.
        await group.WaitAsync(Frontier.Committed, 1);
        ServedDocument document = ServedDocument.Begin(engine, static _ => { });
        await document.Opening;
        var memory = new MemoryBudget(machine.Store, heapBytes, dataBytesMax: null) { HeapInUse = () => heapInUse };
        log ??= static _ => { };
        var state = new ServerState(new ServedEngine(engine, options), group, memory, connectionsMax, log)
        {
            Documents = document,
            Security = security ?? ClientSecurity.Open,
        };

        var server = RespServer.Start(new IPEndPoint(listen ?? IPAddress.Loopback, 0), state, isPortable);

        // The second entry raises the feature level.
        await UntilAsync(() => group.Frontiers.Applied >= (featureLevel is null ? 2UL : 1));
        return new ServedReplica(directory, engine, state, server);
    }

    internal RespWire Connect() => new(Endpoint);

    /// <summary>Stops the engine under the running server.</summary>
    internal ValueTask StopEngineAsync() => _engine.DisposeAsync();

    public async ValueTask DisposeAsync()
    {
        await _server.DisposeAsync();
        await State.Documents!.DisposeAsync();
        await _engine.DisposeAsync();
        _directory.Dispose();
    }
}

/// <summary>A connection that sends bytes and reads replies in the text form of RESP.</summary>
internal sealed class RespWire(IPEndPoint endpoint) : IDisposable
{
    private readonly RespConnection _connection = RespConnection.Connect(endpoint);

    internal void SendBytes(ReadOnlySpan<byte> bytes)
    {
        _connection.AddEncoded(bytes);
        _connection.Flush();
    }

    internal void Send(params string[] parts) => SendBytes(Encode(parts));

    /// <summary>Sends a command and reads its reply.</summary>
    internal string Call(params string[] parts)
    {
        Send(parts);
        return Read();
    }

    /// <summary>No more is sent; replies may still come.</summary>
    internal void Shutdown() => _connection.Shutdown();

    /// <summary>
    /// The next reply: its type and text; of an array its elements in brackets; "closed" at the end. Bytes are Latin-1.
    /// </summary>
    internal string Read()
    {
        try
        {
            RespReply reply = _connection.Read();
            string text = Encoding.Latin1.GetString(reply.Text.Span);
            return reply.Type switch
            {
                RespReplyType.Simple => "+" + text,
                RespReplyType.Error => "-" + text,
                RespReplyType.Integer => $":{reply.Integer}",
                RespReplyType.Bulk => text,
                RespReplyType.Nil => "nil",
                _ => $"[{string.Join(' ', Enumerable.Range(0, (int)reply.Integer).Select(_ => Read()))}]",
            };
        }
        catch (EndOfStreamException)
        {
            return "closed";
        }
    }

    public void Dispose() => _connection.Dispose();

    internal static byte[] Encode(params string[] parts)
    {
        var text = new StringBuilder();
        text.Append('*').Append(parts.Length).Append("\r\n");
        foreach (string part in parts)
        {
            text.Append('$').Append(part.Length).Append("\r\n").Append(part).Append("\r\n");
        }

        return Encoding.Latin1.GetBytes(text.ToString());
    }
}
