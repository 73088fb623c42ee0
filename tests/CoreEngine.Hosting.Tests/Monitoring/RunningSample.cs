using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Diagnostics;
using System.IO;
using System.Net.Http;
using System.Text.RegularExpressions;
using System.Threading.Tasks;
using Xunit;

namespace CoreEngine.Hosting.Tests.Monitoring;

/// <summary>The three processes that a sample's run.sh starts.</summary>
internal sealed class RunningSample : IDisposable
{
    private readonly ConcurrentQueue<string> _log = [];
    private readonly ScratchDirectory _data = new(AppContext.BaseDirectory);
    private readonly List<Process> _scripts = [];
    private readonly int _port;

    internal RunningSample(string name, int port)
    {
        _port = port;
        string path = Path.Combine(SourceTree.Root, $"src/samples/{name}/run.sh");
        Start(new(path, ["--no-restore", "--no-dependencies"])
        {
            Environment = { ["PORT"] = $"{port}", ["DATA"] = _data.Path },
        });
    }

    internal string Log => string.Join('\n', _log);

    public void Dispose()
    {
        foreach (Process script in _scripts)
        {
            script.Kill(entireProcessTree: true);
            script.WaitForExit();
            script.Dispose();
        }

        _data.Dispose();
    }

    /// <summary>Runs the command that the script has printed, once the replica's process has ended.</summary>
    internal async Task RestartAsync(int replica)
    {
        await UntilAsync(() => !Directory.Exists($"/proc/{ProcessOf(replica)}"));
        string command = Regex.Match(Log, "To restart .*: (.*)").Groups[1].Value;
        Start(new("bash", ["-c", command.Replace("ONLY=2", $"ONLY={replica}", StringComparison.Ordinal)]));
    }

    internal async Task<string> UrlWhenReadyAsync(int replica)
    {
        string url = $"http://localhost:{_port + replica}";
        await UntilAsync(() => IsReadyAsync(url), timeout: TimeSpan.FromMinutes(4));
        return url;
    }

    internal void Signal(int replica, string signal)
    {
        using var kill = Process.Start("sh", ["-c", $"kill -{signal} {ProcessOf(replica)}"]);
        kill.WaitForExit();
        Assert.Equal(0, kill.ExitCode);
    }

    private void Start(ProcessStartInfo command)
    {
        command.RedirectStandardOutput = true;
        _scripts.Add(Process.Start(command)!);
        _scripts[^1].OutputDataReceived += (_, line) => _log.Enqueue(line.Data ?? "");
        _scripts[^1].BeginOutputReadLine();
    }

    private string ProcessOf(int replica) =>
        Regex.Matches(Log, $@"Replica {replica}: \S+, process (\d+)")[^1].Groups[1].Value;

    private async Task<bool> IsReadyAsync(string url)
    {
        Assert.False(_scripts[^1].HasExited, "run.sh has ended");
        using var handler = new SocketsHttpHandler { UseProxy = false };
        using var client = new HttpClient(handler);
        try
        {
            using HttpResponseMessage response = await client.GetAsync(new Uri($"{url}/health/ready"));
            return response.IsSuccessStatusCode;
        }
        catch (HttpRequestException)
        {
            return false;
        }
    }
}
