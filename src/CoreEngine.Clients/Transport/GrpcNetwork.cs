using System;
using System.Net;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Model;

namespace CoreEngine.Clients.Transport;

/// <summary>gRPC over HTTP/2, with mutual TLS 1.3 if there are certificates.</summary>
internal sealed class GrpcNetwork : IClientNetwork
{
    private readonly HostNames _names = new(Dns.GetHostAddressesAsync);

    public IClientStream Connect(EndPoint address, ClusterId cluster, Credentials? credentials, bool isTrusted) =>
        new GrpcClientStream(address, cluster, credentials, isTrusted, _names);

    public Task<IAsyncDisposable> ListenAsync(PortOptions options, ICallServer server) => Ambient.IsSimulated
        ? throw new NotSupportedException("A simulated network has no clients. Remove ClientAddress in this test.")
        : GrpcListener.StartAsync(options, server);
}
