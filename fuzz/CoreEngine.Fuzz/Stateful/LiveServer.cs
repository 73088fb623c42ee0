using System;
using System.IO;
using System.Net;
using System.Net.Sockets;
using System.Threading.Tasks;
using CoreEngine.Cli.Documents;
using CoreEngine.Cli.KeyValue;
using CoreEngine.Cli.Server;
using CoreEngine.Model;

namespace CoreEngine.Fuzz.Stateful;

/// <summary>A single-replica RESP server with real threads, a temporary directory and a loopback port.</summary>
internal sealed class LiveServer : IAsyncDisposable
{
    private const int ReplyTimeoutMs = 40_000;

    private readonly ServerState _state;
    private readonly RespServer _server;

    /// <summary>The first exception that the server logged.</summary>
    private volatile string? _error;

    private LiveServer(ServedEngine engine, Group group, KeyValueMachine machine, ServedDocument document)
    {
        var memory = new MemoryBudget(machine.Store, long.MaxValue, dataBytesMax: null) { HeapInUse = static () => 0 };
        _state = new ServerState(engine, group, memory, 1024, line => _error ??= line) { Documents = document };
        _server = RespServer.Start(new IPEndPoint(IPAddress.Loopback, 0), _state);
    }

    /// <summary>A session that clients can resume.</summary>
    internal ulong SessionId { get; private init; }

    internal int Connections { get; private set; }

    internal static async Task<LiveServer> StartAsync()
    {
        var options = new EngineOptions
        {
            Replica = 1,
            Directory = Directory.CreateTempSubdirectory("coreengine-fuzz-server-").FullName,
            Listen = new IPEndPoint(IPAddress.Loopback, 0),
            SegmentBytes = 4 * 1024 * 1024,
            SpinFor = TimeSpan.Zero,
            ProposalTimeout = TimeSpan.FromSeconds(1),
        };
        Engine.Format(options.Directory, new ClusterId(1, 2), options.Replica, options.SegmentBytes);
        Engine engine = await Engine.OpenAsync(options);
        var machine = new KeyValueMachine(new KeyValueStoreOptions());
        Group group = await engine.OpenGroupAsync("kv", machine, GroupOptions.Raft());
        await group.WaitAsync(Frontier.Committed, 1);
        ServedDocument document = ServedDocument.Begin(engine, Console.Error.WriteLine);
        await document.Opening;
        Session session = await group.OpenSessionAsync();
        _ = session.Detach();
        return new LiveServer(new ServedEngine(engine, options), group, machine, document)
        {
            SessionId = session.Number,
        };
    }

    /// <summary>Sends the bytes over a new connection and returns all replies.</summary>
    /// <exception cref="InvariantException">The server logged an exception, or a group stopped.</exception>
    internal byte[] Exchange(ReadOnlySpan<byte> request)
    {
        Connections++;
        using var client = new TcpClient(AddressFamily.InterNetwork) { ReceiveTimeout = ReplyTimeoutMs };
        client.Connect(_server.Endpoint);
        NetworkStream stream = client.GetStream();
        stream.Write(request);
        client.Client.Shutdown(SocketShutdown.Send);
        using var replies = new MemoryStream();
        stream.CopyTo(replies);
        Document document = _state.Documents!.Document!;
        if ((_state.Group.Fault ?? document.Fault ?? document.Control.Fault) is { } fault)
        {
            throw new InvariantException(fault.Reason, fault.Cause!);
        }

        return _error is { } error ? throw new InvariantException(error) : replies.ToArray();
    }

    public async ValueTask DisposeAsync()
    {
        await _server.DisposeAsync();
        await _state.Documents!.DisposeAsync();
        await _state.Engine.Host.DisposeAsync();
        Directory.Delete(_state.Engine.Options.Directory, recursive: true);
    }
}
