using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Globalization;
using System.IO;
using System.Net;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;

namespace CoreEngine.Nemesis.Acceptance;

/// <summary>The HTTP endpoint of an outbox. It outlives the cluster, refuses stale fencing tokens, and applies each
/// effect ID once.</summary>
internal sealed class InvoiceSink : IAsyncDisposable
{
    private readonly HttpListener _listener = new();
    private readonly HashSet<string> _ids = [];
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _serving;
    private ulong _fence;

    internal InvoiceSink()
    {
        _listener.Prefixes.Add($"{Url}");
        _listener.Start();
        _serving = ServeAsync();
    }

    internal Uri Url { get; } = new($"http://127.0.0.1:{FreePorts.Find(1)[0]}/");

    /// <summary>How often the invoice of each sale was applied.</summary>
    internal ConcurrentDictionary<string, int> Applied { get; } = new();

    /// <summary>The sales whose effect arrived with a known ID.</summary>
    internal ConcurrentDictionary<string, bool> Repeated { get; } = new();

    /// <summary>The customers whose effects must wait.</summary>
    internal string[] Unavailable { get; set; } = [];

    public async ValueTask DisposeAsync()
    {
        // A wait that begins while the listener closes never ends by itself.
        await _stop.CancelAsync();
        _listener.Close();
        await _serving;
        _stop.Dispose();
    }

    private async Task ServeAsync()
    {
        while (!_stop.IsCancellationRequested)
        {
            try
            {
                HttpListenerContext context = await _listener.GetContextAsync().WaitAsync(_stop.Token);
                using HttpListenerResponse response = context.Response;
                using var body = new StreamReader(context.Request.InputStream);
                string sale = await body.ReadToEndAsync();
                bool isWhole = sale.Length == context.Request.ContentLength64;
                response.StatusCode = (int)(isWhole ? Apply(context, sale) : HttpStatusCode.RequestTimeout);
                response.KeepAlive = false;
            }
            catch (Exception error) when (error is HttpListenerException or IOException or ObjectDisposedException
                or OperationCanceledException)
            {
                // The sender was killed, or the listener has closed.
            }
        }
    }

    private HttpStatusCode Apply(HttpListenerContext context, string sale)
    {
        ulong fence = ulong.Parse(context.Request.Headers["CoreEngine-Fence"]!, CultureInfo.InvariantCulture);
        if (fence < _fence)
        {
            return HttpStatusCode.PreconditionFailed;
        }

        _fence = fence;
        if (Unavailable.Contains(context.Request.Headers["CoreEngine-Key"]))
        {
            context.Response.AddHeader("Retry-After", "1");
            return HttpStatusCode.ServiceUnavailable;
        }

        if (_ids.Add(context.Request.Headers["Idempotency-Key"]!))
        {
            _ = Applied.AddOrUpdate(sale, 1, static (_, count) => count + 1);
        }
        else
        {
            Repeated[sale] = true;
        }

        return HttpStatusCode.OK;
    }
}
