using System;
using System.Collections.Concurrent;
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
    private readonly Process _script;
    private readonly int _port;

    internal RunningSample(string name, int port)
    {
        _port = port;
        string path = Path.Combine(SourceTree.Root, $"src/samples/{name}/run.sh");
        _script = Process.Start(new ProcessStartInfo(path, ["--no-restore", "--no-dependencies"])
        {
            RedirectStandardOutput = true,
            Environment = { ["PORT"] = $"{port}", ["DATA"] = _data.Path },
        })!;
        _script.OutputDataReceived += (_, line) => _log.Enqueue(line.Data ?? "");
        _script.BeginOutputReadLine();
    }

    internal string Log => string.Join('\n', _log);

    public void Dispose()
    {
        _script.Kill(entireProcessTree: true);
        _script.WaitForExit();
        _script.Dispose();
        _data.Dispose();
    }

    internal async Task<string> UrlWhenReadyAsync(int replica)
    {
        string url = $"http://localhost:{_port + replica}";
        await UntilAsync(() => IsReadyAsync(url), timeout: TimeSpan.FromMinutes(4));
        return url;
    }

    internal void Signal(int replica, string signal)
    {
        string id = Regex.Match(Log, $@"Replica {replica}: \S+, process (\d+)").Groups[1].Value;
        using var kill = Process.Start("sh", ["-c", $"kill -{signal} {id}"]);
        kill.WaitForExit();
        Assert.Equal(0, kill.ExitCode);
    }

    private async Task<bool> IsReadyAsync(string url)
    {
        Assert.False(_script.HasExited, "run.sh has ended");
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
