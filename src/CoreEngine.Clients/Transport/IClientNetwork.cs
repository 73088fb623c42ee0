using System;
using System.Net;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Clients.Wire;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Model;
using Microsoft.Extensions.Logging;

namespace CoreEngine.Clients.Transport;

/// <summary>Connects clients and replicas: through gRPC, or through a simulated network.</summary>
internal interface IClientNetwork
{
    /// <summary>Returns at once. If the connection cannot be made, the first receive throws.</summary>
    /// <param name="isTrusted">Without TLS, any user of this machine may be the replica.</param>
    IClientStream Connect(EndPoint address, ClusterId cluster, Credentials? credentials, bool isTrusted);

    /// <summary>Accepts connections until the result is disposed.</summary>
    Task<IAsyncDisposable> ListenAsync(PortOptions options, ICallServer server);
}

/// <param name="Credentials">Null for plaintext.</param>
/// <param name="Refused">Is told why a peer's certificate or user was refused.</param>
internal sealed record PortOptions(
    IPEndPoint Address,
    ClusterId Cluster,
    CredentialStore? Credentials,
    ILoggerFactory Loggers,
    Action<string> Refused)
{
    /// <summary>Without TLS, every user of this machine may call.</summary>
    internal bool IsTrusted { get; init; }
}

/// <summary>The replica behind a port.</summary>
internal interface ICallServer
{
    ReplicaBudget Budget { get; }

    /// <summary>Serves one client until its stream has ended.</summary>
    Task ServeAsync(IMessageStream<Replies, Calls> stream, ConnectionBudget budget);

    /// <summary>Serves a call that came alone.</summary>
    /// <param name="budget">Holds the request. The caller disposes it once the reply has been sent.</param>
    Task<Reply> ServeAsync(Call call, CallBudget budget, CancellationToken token);

    /// <summary>Counts a call that is not taken, and makes its reply.</summary>
    Reply Decline(Call call, string cause);
}

/// <summary>One send and one receive may be in flight at a time. Both throw once the stream is broken.</summary>
internal interface IMessageStream<in TSent, TReceived>
{
    Task SendAsync(TSent message);

    /// <returns>Null if the other side has ended the stream.</returns>
    Task<TReceived?> ReceiveAsync();

    /// <summary>Any thread: breaks the stream, and frees its connection.</summary>
    void Abort();
}

internal interface IClientStream : IMessageStream<Calls, Replies>
{
    /// <summary>Rises whenever bytes arrive, also in the middle of a large message.</summary>
    long Progress { get; }

    /// <summary>The replica's name is being looked up. That wait has its own limit.</summary>
    bool IsResolving => false;

    /// <summary>Why the address is that of an earlier lookup, or null.</summary>
    string? NameProblem => null;
}
