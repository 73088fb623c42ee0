// One replica for run.sh: Replica write|list ID COUNT PORT. It keeps its data under the current directory, and uses TLS
// if certificates are there. "write" proposes until it is killed, and "list" prints the commands that were applied.
using System.IO.Pipelines;
using System.Net;
using CoreEngine;
using CoreEngine.Model;

if (args is ["sql"])
{
    await SqlChecks.RunAsync();
    return;
}

if (args is ["replicated"])
{
    await ReplicatedChecks.RunAsync();
    await TableChecks.RunAsync();
    return;
}

const int SegmentBytes = 1024 * 1024;
(uint id, int count, int port) = (uint.Parse(args[1]), int.Parse(args[2]), int.Parse(args[3]));
Console.Out.NewLine = "\n";
string name = $"tls/replica-{id}";
var options = new EngineOptions
{
    Replica = id,
    Directory = $"data/réplica {id}",
    Listen = new IPEndPoint(IPAddress.Loopback, port + (int)id),
    Peers = [.. Enumerable.Range(1, count).Where(n => n != id)
        .Select(n => Peer.Parse((uint)n, $"localhost:{port + n}"))],
    SegmentBytes = SegmentBytes,
    UncompressedLogBytes = 0,
    ElectionMin = TimeSpan.FromSeconds(1),
    ElectionMax = TimeSpan.FromSeconds(2),
    Log = Console.WriteLine,
    TransportSecurity = Directory.Exists("tls")
        ? new() { CertificateFile = $"{name}.pem", KeyFile = $"{name}.key", TrustFile = "tls/trust.pem" }
        : null,
};
if (!Directory.Exists(options.Directory))
{
    Engine.Format(options.Directory, new(1, 1), id, SegmentBytes);
}

try
{
    await using Engine engine = await Engine.OpenAsync(options);
    Console.WriteLine($"backends {engine.Backends}");
    SnapshotOptions snapshots = new() { LogBytes = 3 * SegmentBytes, KeptLogBytes = 0 };
    var history = new History();
    Group group = await engine.OpenGroupAsync(
        "test", history, new() { CompressCommands = false, Snapshots = snapshots });
    await (args[0] == "write" ? WriteAsync(group) : ListAsync(group, history));
}
catch (EngineOpenException error)
{
    Console.WriteLine($"refused {error.Message}");
}

Console.WriteLine("closed");

static async Task WriteAsync(Group group)
{
    byte[] command = new byte[32 * 1024];
    while (group.Fault is null)
    {
        Random.Shared.NextBytes(command.AsSpan(0, sizeof(ulong)));
        if ((await group.ProposeAsync(command)).Outcome == Outcome.Committed)
        {
            Console.WriteLine($"ack {BitConverter.ToUInt64(command)} leader {group.Status.Leader}");
        }

        await Task.Delay(10);
    }

    Console.WriteLine($"fault {group.Fault}");
}

static async Task ListAsync(Group group, History history)
{
    while (!(await group.ReadAsync(Read.Linearizable)).IsGranted)
    {
        await Task.Delay(100);
    }

    history.Commands.ForEach(command => Console.WriteLine($"has {command}"));
    Console.WriteLine("listed");
    while (!File.Exists("stop"))
    {
        await Task.Delay(100);
    }
}

internal sealed class History : IStateMachine, ISnapshot
{
    public List<ulong> Commands { get; private init; } = [];

    public bool InlineSafe => true;

    public ulong StateDigest => (ulong)Commands.Count;

    public void Apply(in CommittedBatch batch, ref ReplyWriter replies)
    {
        foreach (CommittedEntry entry in batch)
        {
            Commands.Add(BitConverter.ToUInt64(entry.Command));
        }
    }

    public ISnapshot Capture() => new History { Commands = [.. Commands] };

    public async ValueTask WriteAsync(PipeWriter writer, CancellationToken cancellationToken) =>
        await writer.WriteAsync(Commands.SelectMany(BitConverter.GetBytes).ToArray(), cancellationToken);

    public async ValueTask RestoreAsync(PipeReader reader, CancellationToken cancellationToken)
    {
        using var bytes = new MemoryStream();
        await reader.CopyToAsync(bytes, cancellationToken);
        Commands.Clear();
        Commands.AddRange(bytes.ToArray().Chunk(sizeof(ulong)).Select(command => BitConverter.ToUInt64(command)));
        Console.WriteLine("restored");
    }
}
