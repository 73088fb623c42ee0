using System;
using System.Diagnostics.CodeAnalysis;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using Monitor = CoreEngine.Simulation.Monitoring.Monitor;

namespace CoreEngine.Simulation.Faults;

/// <summary>Mistakes in application code. None of them may stop a group or lose a command.</summary>
internal enum ApplicationMistake
{
    /// <summary>The next snapshot writer completes its writer halfway, as <c>using</c> does, and throws.</summary>
    HalfSnapshot,

    /// <summary>The next capture throws.</summary>
    CaptureThrows,

    /// <summary>From now on, every restore completes its reader.</summary>
    RestoreCompletesReader,

    /// <summary>A command gets a reply that exceeds the limit.</summary>
    OversizedReply,

    /// <summary>Proposals, some of them cancelled, and throwing queries are never awaited.</summary>
    DroppedCalls,
}

/// <summary>Carries out <see cref="FaultKind.MisbehavingApplication"/>.</summary>
internal sealed class ApplicationFaults(World world)
{
    internal static readonly int Mistakes = Enum.GetValues<ApplicationMistake>().Length;

    /// <summary>Far above the values of the ordinary load.</summary>
    private const ulong DroppedValues = 1UL << 40;
    private const int DroppedCalls = 8;

    /// <summary>Traced worlds take no snapshots, and a user's state machine gets only the user's commands.</summary>
    internal bool IsPossible(SimulatedReplica replica) =>
        replica.IsSound && world.Tracer is null && replica.Machine.Hosted is null;

    internal void Do(in Fault fault, SimulatedReplica replica)
    {
        var mistake = (ApplicationMistake)long.Abs(fault.Amount % Mistakes);
        switch (mistake)
        {
            case ApplicationMistake.OversizedReply:
                _ = ProposeOversizedAsync(replica, JournalMachine.OversizedValues + NextCommand());
                break;
            case ApplicationMistake.DroppedCalls:
                Drop(replica.Group);
                break;
            case ApplicationMistake.RestoreCompletesReader:
                CompleteReaders(replica);
                replica.Runtime.Snapshots.Request(null);
                break;
            default:
                replica.Machine.NextSnapshotMistake = mistake;
                replica.Runtime.Snapshots.Request(null);
                break;
        }

        replica.Nudge();
    }

    private static void CompleteReaders(SimulatedReplica replica)
    {
        if (replica.Machine.CompletesReader)
        {
            return;
        }

        replica.Machine.CompletesReader = true;
        Func<JournalMachine> create = replica.MachineMaker;
        replica.MachineMaker = () =>
        {
            JournalMachine machine = create();
            machine.CompletesReader = true;
            return machine;
        };
    }

    private ulong NextCommand() => ++world.Monitors.Reads.ProposedByFaults;

    private async Task ProposeOversizedAsync(SimulatedReplica replica, ulong value)
    {
        Receipt receipt = await replica.Group.ProposeAsync(world.BytesOf(value)).ConfigureAwait(false);
        world.Answered(replica, value, receipt);
        world.Check(
            Monitor.ReceiptEvidence,
            receipt.Outcome != Outcome.Committed || receipt.IsReplyTooLarge,
            $"the receipt of value {value} does not report that its reply was discarded");
    }

    [SuppressMessage("Reliability", "CA2012", Justification = "dropping the calls is the fault")]
    private void Drop(Group group)
    {
        using var cancellation = new CancellationTokenSource();
        for (int i = 0; i < DroppedCalls; i++)
        {
            CancellationToken token = i % 2 == 0 ? cancellation.Token : CancellationToken.None;
            _ = group.ProposeAsync(world.BytesOf(DroppedValues + NextCommand()), token);
            _ = group.QueryAsync<JournalMachine, int, int>(
                static (_, _) => throw new InvalidOperationException("injected query failure"), 0, Read.Local, token);
        }

        cancellation.Cancel();
    }
}
