using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net.Http;
using System.Security.Cryptography;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Nemesis.Machine;

namespace CoreEngine.Nemesis.Acceptance;

/// <summary>Up to five processes of the service in tests/acceptance, on loopback, and the operator's tool.</summary>
internal sealed class ShopCluster : ServiceCluster
{
    private const int Machines = 5;

    private readonly int[] _ports = FreePorts.Find(2 * Machines);
    private readonly string _service;
    private readonly string _tool;
    private readonly Uri _invoices;

    internal ShopCluster(Scratch scratch, string service, string tool, Uri invoices)
        : base(scratch)
    {
        (_service, _tool, _invoices) = (service, tool, invoices);
        File.WriteAllText(TokenFile, RandomNumberGenerator.GetHexString(64));
    }

    internal override HttpClient Http { get; } =
        new(new SocketsHttpHandler { UseProxy = false }) { Timeout = TimeSpan.FromSeconds(15) };

    private string TokenFile => Scratch.Sub("token");

    public override void Dispose()
    {
        base.Dispose();
        Http.Dispose();
    }

    internal override Uri Url(uint replica, string path) => new($"http://127.0.0.1:{_ports[replica - 1]}{path}");

    internal string Address(uint replica) => $"127.0.0.1:{_ports[Machines + replica - 1]}";

    internal string[] Peers(params uint[] replicas) => [.. replicas.Select(id => $"Peers__{id}={Address(id)}")];

    internal override void Start(uint replica, params string[] extra) => Launch(
        replica,
        _service,
        ["sh", "-c", "exec \"$@\" >&2", "sh", "env", $"ASPNETCORE_URLS={Url(replica, "")}", $"Invoices={_invoices}"],
        [$"AdminTokenFile={TokenFile}", .. extra]);

    /// <summary>Runs a command of <c>coreengine</c> against a replica.</summary>
    /// <param name="onLine">Sees each line of output at once.</param>
    internal async Task<(int Code, string Output)> RunToolAsync(uint at, string[] words, Action<string>? onLine = null)
    {
        List<string> lines = [];
        using var tool = ToolProcess.Spawn(
            [.. words, "--url", $"{Url(at, "")}", "--token-file", TokenFile],
            Scratch.Sub("tool.log"),
            line =>
            {
                lines.Add(line);
                onLine?.Invoke(line);
            },
            ["sh", "-c", "exec \"$@\" 2>&1", "sh"],
            _tool);
        int code = await tool.WaitAsync().WaitAsync(TimeSpan.FromMinutes(5));
        return (code, string.Join('\n', lines));
    }
}
