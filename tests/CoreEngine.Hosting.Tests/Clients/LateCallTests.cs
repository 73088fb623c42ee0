using System;
using System.Threading.Tasks;
using CoreEngine.Clients.Serving;
using CoreEngine.Clients.Wire;
using CoreEngine.IO.Ring;
using Google.Protobuf;
using Xunit;

namespace CoreEngine.Hosting.Tests.Clients;

/// <summary>
/// Goal: a call that a replica has held beyond its deadline stays out of the log. Method: its arrival is backdated.
/// </summary>
public sealed class LateCallTests
{
    [Fact]
    public async Task A_command_is_refused_after_its_own_deadline_or_the_proposal_timeout()
    {
        await using var site = new ClientSite(1, static it => it.AddGroup<Notes>("notes"));
        await site.Hosts.StartAllAsync();
        CallServer server = site.ServerOf(1);
        await site.StartClientAsync(ClientSite.A);
        Assert.Equal(CommandReply.Types.Outcome.Applied, (await AppendAsync("a", 200, 7_200_000)).Outcome);
        Assert.Equal(CommandReply.Types.Outcome.Refused, (await AppendAsync("b", 200, 100)).Outcome);
        Assert.Equal(CommandReply.Types.Outcome.Refused, (await AppendAsync("c", 3_600_000, 7_200_000)).Outcome);
        Assert.Equal("\"ad\"", (await AppendAsync("d", 200, 7_200_000)).Result.ToStringUtf8());

        async Task<CommandReply> AppendAsync(string text, long ageMs, long timeoutMs)
        {
            var arguments = ByteString.CopyFromUtf8($$"""{"Key":"k","Text":"{{text}}"}""");
            var call = new Call
            {
                Service = Call.NameOf(new(ServiceKind.Group, "notes")),
                Command = new() { Method = nameof(Notes.Append), Arguments = arguments },
                ReceivedNs = MonotonicClock.Now() - (ageMs * 1_000_000),
                Timeout = TimeSpan.FromMilliseconds(timeoutMs),
            };
            return (await server.RunAsync(call, new(new(server.Budget)), default)).Command;
        }
    }
}
