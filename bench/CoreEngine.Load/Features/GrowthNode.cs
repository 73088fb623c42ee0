using System;
using System.CommandLine;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Text.RegularExpressions;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;

namespace CoreEngine.Load.Features;

/// <summary>Runs a <see cref="GrowthReplica"/> under a heap of 256 MiB, and reads the counters that Linux keeps.
/// </summary>
internal sealed class GrowthNode(FeatureRun run, string kind, string directory, string[] settings) : IDisposable
{
    private const long ContainerBytes = 512 << 20;

    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(15);

    private ChildProcess? _process;
    private string? _cgroup;

    internal static Option<string?> Cgroup { get; } = new("--cgroup")
    {
        Description = "a memory cgroup, below which each replica of rooms gets 512 MiB",
    };

    internal long ReadBytes => Counter("io", "rchar");

    internal long WrittenBytes => Counter("io", "wchar");

    internal long PeakResidentBytes => 1024 * Counter("status", "VmHWM");

    /// <summary>By the connections that are open.</summary>
    internal long ReceivedBytes => ChildProcess.Run(["ss", "-tinpOH"]).RequireSuccess().Split('\n')
        .Where(line => line.Contains($"pid={_process!.Id},", StringComparison.Ordinal))
        .Sum(static line => NumberAfter(line, "bytes_received"));

    /// <summary>Kills the process.</summary>
    public void Dispose()
    {
        _process?.Kill();
        _process?.Process.WaitForExit();
        _process?.Dispose();
        if (_cgroup is not null)
        {
            Directory.Delete(_cgroup);
        }

        (_process, _cgroup) = (null, null);
    }

    internal async Task StartAsync(params string[] more)
    {
        Dispose();
        _process = ChildProcess.Spawn(
            ProcessGroup.OwnCommand([GrowthReplica.Name, kind, $"Directory={directory}", .. settings, .. more]),
            new() { Environment = { ["DOTNET_GCHeapHardLimit"] = "0x10000000" }, ErrorLog = $"{directory}.log" });
        if (kind == "rooms" && run.Get(Cgroup) is { } parent)
        {
            _cgroup = Directory.CreateDirectory(Path.Combine(parent, $"growth-{_process.Id}")).FullName;
            string limit = File.Exists($"{_cgroup}/memory.max") ? "memory.max" : "memory.limit_in_bytes";
            await File.WriteAllTextAsync($"{_cgroup}/{limit}", $"{ContainerBytes}");
            await File.WriteAllTextAsync($"{_cgroup}/cgroup.procs", $"{_process.Id}");
        }

        await UntilAsync("ready");
    }

    internal async Task StopAsync()
    {
        _process!.CloseInput();
        _ = await _process.WaitAsync();
    }

    internal void Wipe()
    {
        Dispose();
        if (Directory.Exists(directory))
        {
            Directory.Delete(directory, recursive: true);
        }
    }

    internal async Task<long> AskAsync(string verb, object? argument = null)
    {
        _process!.WriteLine($"{verb} {argument}");
        string reply = await _process.ReadLineAsync().WaitAsync(Timeout, run.Stop)
            ?? throw new IOException($"a replica has exited at '{verb}': {_process.Tail()}");
        return long.Parse(reply, CultureInfo.InvariantCulture);
    }

    internal async Task UntilAsync(string verb)
    {
        for (DateTime end = DateTime.UtcNow + Timeout; await AskAsync(verb) == 0; await Task.Delay(250, run.Stop))
        {
            if (DateTime.UtcNow > end)
            {
                throw new IOException($"waited {Timeout} for '{verb}': {_process!.Tail()}");
            }
        }
    }

    /// <summary>Waits until the process has left the disk alone for two seconds.</summary>
    internal async Task SettleAsync()
    {
        for (long before = -1_000_000; ReadBytes + WrittenBytes - before > 500_000; await Task.Delay(2000, run.Stop))
        {
            before = ReadBytes + WrittenBytes;
        }
    }

    private static long NumberAfter(string text, string name) =>
        long.Parse("0" + Regex.Match(text, name + @":\s*(\d+)").Groups[1].Value, CultureInfo.InvariantCulture);

    private long Counter(string file, string name) =>
        NumberAfter(File.ReadAllText($"/proc/{_process!.Id}/{file}"), name);
}
