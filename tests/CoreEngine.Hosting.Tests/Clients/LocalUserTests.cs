using System.Net.Http;
using System.Net.Sockets;
using System.Text.RegularExpressions;
using System.Threading.Tasks;
using CoreEngine.Clients.Wire;
using Grpc.Core;
using Grpc.Net.Client;
using Xunit;

namespace CoreEngine.Hosting.Tests.Clients;

public sealed class LocalUserTests
{
    [RootFact]
    public async Task The_plaintext_port_refuses_another_user_unless_the_network_is_trusted()
    {
        RpcException refused = await Assert.ThrowsAsync<RpcException>(() => CallAsync(isTrusted: false));
        Assert.Equal(StatusCode.PermissionDenied, refused.StatusCode);
        Assert.Matches($"user {OtherUser.Id}.*TrustedNetwork", refused.Status.Detail);
        Assert.NotNull(await CallAsync(isTrusted: true));
    }

    [RootFact]
    public async Task A_client_sends_nothing_to_another_users_port_unless_the_network_is_trusted()
    {
        await using var site = new ClientSite(1, static it => it.AddGroup<Notes>("notes"));
        using Socket listener = OtherUser.Run(static () => new Socket(SocketType.Stream, ProtocolType.Tcp));
        listener.Bind(site.PortOf(1));
        listener.Listen();

        await site.LaunchClientAsync(ClientSite.A);
        await Polling.UntilAsync(async () =>
        {
            Assert.Equal(0, await ReceiveAsync(listener));
            string health = (await site.Hosts.CheckAsync(ClientSite.A, "ready")).Description!;
            return Regex.IsMatch(health, $"user {OtherUser.Id}.*TrustedNetwork");
        });
        await site.Hosts.StopAsync(ClientSite.A);

        await site.LaunchClientAsync(ClientSite.B, new() { ["TrustedNetwork"] = "true" });
        await Polling.UntilAsync(async () => await ReceiveAsync(listener) > 0);
    }

    private static async Task<int> ReceiveAsync(Socket listener)
    {
        using Socket accepted = await Task.Run(() => OtherUser.Run(listener.Accept));
        return await accepted.ReceiveAsync(new byte[1]);
    }

    private static async Task<CommandReply> CallAsync(bool isTrusted)
    {
        await using var site = new ClientSite(1, static it => it.AddGroup<Notes>("notes"));
        site.Hosts.Settings["TrustedNetwork"] = $"{isTrusted}";
        await site.Hosts.StartAllAsync();
        using Socket socket = OtherUser.Run(static () => new Socket(SocketType.Stream, ProtocolType.Tcp));
        await socket.ConnectAsync(site.PortOf(1));
        using var handler = new SocketsHttpHandler
        {
            UseProxy = false,
            ConnectCallback = (_, _) => new(new NetworkStream(socket)),
        };
        using var channel = GrpcChannel.ForAddress($"http://{site.PortOf(1)}", new() { HttpHandler = handler });
        return await new Replica.ReplicaClient(channel).CommandAsync(new() { Group = "notes", Method = "Unknown" });
    }
}
