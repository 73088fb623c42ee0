using System;
using System.Net;

namespace CoreEngine.IO.Transport;

/// <summary>A simulation's replacement for sockets. Links, hellos and backoff remain the transport's own.</summary>
internal interface INetwork
{
    /// <summary>Accepts a shard's connections until the result is disposed.</summary>
    /// <exception cref="InvalidOperationException">The address is in use.</exception>
    IDisposable Listen(InboundConnections inbound);

    /// <summary>Keeps a lane connected for as long as the dialer may dial.</summary>
    void Dial(Dialer dialer);

    /// <summary>Whether a connection to the address would reach a replica.</summary>
    bool IsListening(EndPoint address);
}
