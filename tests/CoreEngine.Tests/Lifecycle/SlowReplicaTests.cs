using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Members.Changes;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests.Lifecycle;

/// <summary>A change of replicas does not take connected replicas that answer late for lost.</summary>
public sealed class SlowReplicaTests
{
    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_change_surveys_slow_replicas_again_and_does_not_advise_a_forced_recovery()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3);
        _ = await cluster.CommitAsync(1);
        await UntilAsync(() => cluster.Engine(1).Peers.All(static peer => peer.IsReachable));
        var port = new SlowPort(new ChangePort(cluster.Engine(1).Host, cluster.Timeout));
        ChangePlan plan = ReplicaChanges.PlanOf(cluster.Engine(1).Host, new([], [3]));
        var run = new ChangeRun(cluster.Engine(1).Host, port, plan, cluster.Timeout);

        int passes = 0;
        string? left;
        do
        {
            left = await run.PassAsync(static _ => { });
            passes++;
        }
        while (run.OutcomeAfter(left) is null);

        Assert.Equal(Outcome.Refused, run.OutcomeAfter(left));
        Assert.True(passes >= 5, $"{passes} passes");
        Assert.Contains("Replicas [2, 3] are connected", left, StringComparison.Ordinal);
        Assert.DoesNotContain("force", left, StringComparison.Ordinal);
    }

    /// <summary>Only replica 1 answers. The first two calls to the others wait out their timeout.</summary>
    private sealed class SlowPort(ChangePort inner) : IChangePort
    {
        private int _calls;

        public async Task<CallResult> CallAsync(uint replica, byte[] request, TimeSpan timeout)
        {
            if (replica == 1)
            {
                return await inner.CallAsync(replica, request, timeout);
            }

            await Task.Delay(++_calls <= 2 ? timeout : TimeSpan.Zero);
            return CallResult.Failure(CallStatus.Unknown, "the timeout passed");
        }

        public Task<ulong> InspectAsync(Func<ulong> inspect) => inner.InspectAsync(inspect);

        public Task<bool> IsListeningAsync(Peer peer, TimeSpan timeout) => inner.IsListeningAsync(peer, timeout);
    }
}
