using System;
using System.Linq;
using System.Net;
using System.Threading;

namespace CoreEngine.Cli.Bench;

/// <summary>An open loop of SETs, sent over several connections in turn.</summary>
internal sealed class RespOpenLoad : IOpenTarget, IDisposable
{
    private const int Connections = 8;

    private readonly OpenLoop _loop;
    private readonly RespOpenLink[] _links;
    private long _sent;

    /// <param name="address">The leader's client address.</param>
    /// <param name="shape">The load to send. Its quorum is ignored, because the server decides that.</param>
    /// <param name="local">The local address to bind to; null lets the system choose.</param>
    /// <param name="atStart">Called first by each thread; may be null.</param>
    internal RespOpenLoad(IPEndPoint address, OpenShape shape, IPAddress? local, Action? atStart)
    {
        _loop = new OpenLoop(shape);
        _links = [.. Enumerable.Range(0, Connections).Select(
            _ => new RespOpenLink(address, shape.Payload, local, atStart, _loop.Account))];
    }

    /// <summary>The whole run, on the caller's thread.</summary>
    internal OpenRun Run(double warmSeconds, double seconds, CancellationToken cancellationToken) =>
        _loop.Run(this, warmSeconds, seconds, measuring: null, cancellationToken) with
        {
            Refused = _links.Sum(static link => link.Refused),
            Unknown = _links.Sum(static link => link.Unknown),
        };

    public void Begin(long intended) => _links[_sent++ % _links.Length].Add(intended);

    public void Flush() => Array.ForEach(_links, static link => link.Flush());

    public void Finish() => Array.ForEach(_links, static link => link.Finish());

    public void Dispose() => Array.ForEach(_links, static link => link.Dispose());
}
