using System;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Apply;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.Model;
using CoreEngine.Proposals;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Lifecycle;

/// <summary>Before an erasure, has the leader rewrite the rows that still hold what a migration removes.</summary>
/// <remarks>An empty command runs one batch of the <see cref="MigrationSweep"/>. Like any command, it also makes the
/// leader store the fields in its own shape.</remarks>
internal sealed class RowErasure(Group group, CancellationToken cancellationToken)
{
    private const int RetryMs = 100;
    private const int ReplyBytesMax = 32 * 1024;

    /// <returns>Why the history must not be erased now, or null.</returns>
    internal async Task<string?> PrepareAsync()
    {
        if (group.Runtime.Context.Machine is not ITypedMachine { Rows: RowMachine rows }
            || (rows.Schema.Migrations.Count == 0 && FindOtherRelease(rows) is null))
        {
            return null;
        }

        byte[] reply = new byte[ReplyBytesMax];
        for (long movedAt = MonotonicClock.Now(); ;)
        {
            (bool isFinished, string? obstacle) = FindObstacle(rows) is { } found
                ? (false, found)
                : await RunBatchAsync(reply).ConfigureAwait(false);

            // This replica may have learned of another release only with the batch's entry.
            obstacle ??= FindObstacle(rows);
            movedAt = obstacle is null ? MonotonicClock.Now() : movedAt;
            if (obstacle is null ? isFinished
                : MonotonicClock.Now() - movedAt > group.Runtime.Context.Shard.ProposalTimeoutNs)
            {
                return obstacle;
            }

            if (obstacle is not null)
            {
                await Ambient.Delay(RetryMs, cancellationToken).ConfigureAwait(false);
            }
        }
    }

    /// <summary>The earlier of two releases needs what the later one's migration removes.</summary>
    private static string? FindObstacle(RowMachine rows) => FindOtherRelease(rows) is { } replica
        ? $"replica {replica} runs a release with other state migrations, so one of the two still needs the "
            + "unmigrated rows. Finish the deployment or roll it back, or remove that replica"
        : rows.HasBegun ? null
        : "its state has not been converted to rows yet. Finish the deployment, and see the group's problems";

    private static uint? FindOtherRelease(RowMachine rows) => rows.Members
        .FirstOrDefault(it => RowCatalog.Of(it.Release)?.HasSameMigrations(rows.Schema.Own) == false)?.Replica;

    private async Task<(bool IsFinished, string? Obstacle)> RunBatchAsync(byte[] reply)
    {
        var terms = new ProposalTerms(default, Level: Durability.QuorumDurable, SkipsScreens: true);
        Receipt receipt = await group.Runtime.Inbox.ProposeMemoryAsync(terms, default, reply, cancellationToken)
            .ConfigureAwait(false);
        if (receipt.Outcome == Outcome.Committed && reply[0] == (byte)CommandStatus.Applied)
        {
            return (reply.AsSpan().StartsWith(MigrationSweep.Finished), null);
        }

        string cause = receipt.Outcome switch
        {
            Outcome.Committed => "the leader's log has the exception",
            Outcome.Refused => $"{receipt.Refusal}",
            _ => "the leader did not reply",
        };
        return (false, $"its rows could not be migrated: {cause}");
    }
}
