using System;
using System.Threading.Tasks;
using CoreEngine.Clients.Serving;
using CoreEngine.Clients.Wire;
using CoreEngine.IO.Ring;
using Google.Protobuf;
using Xunit;

namespace CoreEngine.Hosting.Tests.Clients;

/// <summary>
/// Goal: a unary command that waited through a replica's pause does not run late. Method: in virtual time, the clock
/// jumps while no timer fires.
/// </summary>
public sealed class PauseTests
{
    private const long SecondNs = 1_000_000_000;

    private long _pausedNs;

    [SimulatedFact]
    public async Task A_command_whose_deadline_may_have_passed_in_a_pause_is_declined()
    {
        await using var site = new ClientSite(1, static it => it.AddGroup<Notes>("notes"));
        await site.Hosts.StartAllAsync();
        CallServer server = site.ServerOf(1);
        Assert.Equal("\"a\"", (await AppendAsync("a", TimeSpan.FromSeconds(1))).Command.Result.ToStringUtf8());

        _pausedNs = 13 * SecondNs;
        Assert.Contains("paused", (await AppendAsync("b", TimeSpan.FromSeconds(1))).Declined, StringComparison.Ordinal);
        Assert.Contains("paused", (await AppendAsync("c", TimeSpan.MaxValue)).Declined, StringComparison.Ordinal);

        await Ambient.Delay(1500);
        Assert.Equal("\"ad\"", (await AppendAsync("d", TimeSpan.FromSeconds(1))).Command.Result.ToStringUtf8());

        Task<Reply> AppendAsync(string text, TimeSpan timeout)
        {
            var arguments = ByteString.CopyFromUtf8($$"""{"Key":"k","Text":"{{text}}"}""");
            var call = new Call
            {
                Service = Call.NameOf(new(ServiceKind.Group, "notes")),
                Command = new() { Method = nameof(Notes.Append), Arguments = arguments },
                ReceivedNs = Now(),
                Timeout = timeout,
            };
            return server.ServeAsync(call, new(new(server.Budget)), default);
        }
    }

    [SimulatedFact]
    public async Task A_pause_that_the_timer_notices_lasts_through_a_further_stall()
    {
        using var watch = new LateCalls(Now);
        await Ambient.Delay(500);
        _pausedNs += 13 * SecondNs;
        await Ambient.Delay(750);
        _pausedNs += 2 * SecondNs;
        await Ambient.Delay(200);
        Assert.InRange(AgeNs(watch), 15 * SecondNs, 17 * SecondNs);
        await Ambient.Delay(1000);
        Assert.Equal(0, AgeNs(watch));
    }

    [SimulatedFact]
    public async Task Neither_idleness_nor_a_short_stall_is_a_pause()
    {
        using var watch = new LateCalls(Now);
        await Ambient.Delay(60_900);
        _pausedNs += 2 * SecondNs;
        Assert.Equal(0, AgeNs(watch));
    }

    private long Now() => MonotonicClock.Now() + _pausedNs;

    private long AgeNs(LateCalls watch)
    {
        long nowNs = Now();
        return nowNs - watch.EarliestArrivalNs(nowNs);
    }
}
