using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Diagnostics;
using System.Net;
using System.Net.Http;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;

namespace CoreEngine.Package.Tests;

/// <summary>Processes of a web application on free loopback ports. Disposal kills them.</summary>
internal sealed class WebCluster(Feed feed, string directory, int size) : IDisposable
{
    private readonly int _ports = FreePorts.Below((2 * size) + 9);
    private readonly List<ChildProcess> _processes = [];
    private readonly ConcurrentQueue<string> _output = new();
    private readonly HttpClient _client = new(new SocketsHttpHandler { UseProxy = false });

    public void Dispose()
    {
        _client.Dispose();
        foreach (ChildProcess process in _processes)
        {
            process.Kill(entireProcessTree: true);
            process.Dispose();
        }
    }

    internal string UrlOf(int replica) => $"http://127.0.0.1:{_ports + replica}";

    internal void Start(string program, params string[] arguments)
    {
        Dictionary<string, string> variables = new(feed.SdkEnvironment)
        {
            ["PORT"] = $"{_ports}",

            // The replicas' ports follow the HTTP ports, from the next multiple of ten.
            ["CoreEngine__Address"] = $"localhost:{(_ports + size + 9) / 10}{{id}}",
        };
        _processes.Add(ChildProcess.Spawn([program, .. arguments], new()
        {
            Directory = directory,
            Environment = variables,
            OnOutput = _output.Enqueue,
            OnError = _output.Enqueue,
        }));
    }

    /// <summary>Repeats a request until the replica is available and its response contains a text.</summary>
    /// <returns>The status code and the body.</returns>
    internal async Task<string> SendAsync(int replica, string request, string? json = null, string until = "")
    {
        string[] parts = request.Split(' ');
        string last = "";
        var clock = Stopwatch.StartNew();
        while (clock.Elapsed < TimeSpan.FromMinutes(8) && !_processes.Exists(static process => process.HasExited))
        {
            using var message = new HttpRequestMessage(new HttpMethod(parts[0]), UrlOf(replica) + parts[1]);
            message.Content = json is null ? null : new StringContent(json, Encoding.UTF8, "application/json");
            try
            {
                using HttpResponseMessage response = await _client.SendAsync(message);
                last = $"{(int)response.StatusCode} {await response.Content.ReadAsStringAsync()}";
                if (response.StatusCode != HttpStatusCode.ServiceUnavailable
                    && last.Contains(until, StringComparison.Ordinal))
                {
                    return last;
                }
            }
            catch (HttpRequestException error)
            {
                last = error.Message;
            }

            await Task.Delay(200);
        }

        throw new TimeoutException($"{request}: {last}\n{string.Join('\n', _output)}");
    }
}
