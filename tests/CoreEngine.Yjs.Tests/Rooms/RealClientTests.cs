using System.Diagnostics;
using System.Threading.Tasks;
using CoreEngine.Yjs.Rooms;
using Xunit;

namespace CoreEngine.Yjs.Tests.Rooms;

public sealed class RealClientTests
{
    [InstalledFact("node", "npm")]
    [Trait("Category", "Slow")]
    public async Task Clients_converge_through_offline_edits_a_stopped_replica_and_a_large_paste()
    {
        await using Site site = await Site.StartAsync(timeouts: Site.Patient with { Peer = Timeouts.Default.Peer });
        using Process node = await Node.StartAsync("clients.mjs", site.Url(1), site.Url(2), site.Url(3));
        try
        {
            Task<string> errors = node.StandardError.ReadToEndAsync();
            string? request;
            while ((request = await node.StandardOutput.ReadLineAsync()) is "stop 1" or "start 1" or "recreate")
            {
                await (request == "stop 1" ? site.StopAsync(1)
                    : request == "start 1" ? site.StartAsync(1)
                    : RecreateAsync(site));
                await node.StandardInput.WriteLineAsync();
            }

            Assert.True(request == "done", $"{await errors}\n{string.Join('\n', site.Lines)}");
        }
        finally
        {
            node.Kill();
        }
    }

    private static async Task RecreateAsync(Site site)
    {
        await site.Engine(2).Documents.DeleteAsync("yjs/room", copies: 3);
        await site.Engine(2).ApplyYjsUpdateAsync("room", Client.Typing("new"));
    }
}
