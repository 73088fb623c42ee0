using System;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests.Documents;

/// <summary>What tests do with documents of whole replicas whose members change.</summary>
internal static class DocumentSteps
{
    internal static readonly DocumentOptions Carts = new()
    {
        Number = 9,
        ReportEvery = TimeSpan.FromMilliseconds(50),
        OpenTimeout = Cluster.Patience,
    };

    /// <summary>As an offline-first application opens it.</summary>
    internal static readonly DocumentOptions Offline = Carts with { Copies = 1 };

    /// <summary>For tests that stop a majority, which leaves nobody to hand leadership to.</summary>
    internal static EngineOptions QuickClose(EngineOptions options) =>
        options with { CloseTimeout = TimeSpan.FromMilliseconds(200) };

    internal static Task<Document[]> OpenAsync(
        Cluster cluster, int replicas, CancellationToken cancellationToken, DocumentOptions? options = null) =>
        Task.WhenAll(Enumerable.Range(1, replicas).Select(async replica =>
            await cluster.Engine((uint)replica).OpenDocumentAsync("carts", options ?? Carts, cancellationToken)));

    internal static Task AddAsync(Group control, Cluster cluster, uint replica, CancellationToken cancellationToken) =>
        ChangeAsync(
            stop => control.AddLearnerAsync(replica, cluster.Address(replica), cancellationToken: stop),
            cancellationToken);

    /// <summary>Asks until the members have met the one who joins, and the change before has ended.</summary>
    internal static async Task ChangeAsync(
        Func<CancellationToken, Task<MembershipOutcome>> change, CancellationToken cancellationToken)
    {
        MembershipOutcome outcome = default;
        await UntilAsync(async () => (outcome = await change(cancellationToken)).Refusal.Code
            is not (RefusalCode.AnotherIncarnation or RefusalCode.NoLeader or RefusalCode.ChangeInProgress
                or RefusalCode.Superseded));
        Assert.True(outcome.Outcome == Outcome.Committed, outcome.ToString());
    }
}
