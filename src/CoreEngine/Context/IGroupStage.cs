using System;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Context;

/// <summary>An optional feature of one group. Only <see cref="Screen"/> is called per command.</summary>
/// <remarks>Shard's thread only, unless a member says otherwise. The methods from <see cref="TryReceive"/> to
/// <see cref="EndTurn"/> are listed in the order of a turn. Those from <see cref="Take"/> to <see cref="Applied"/> run
/// per batch. They and <see cref="ApplyLimit"/> reach only a stage that has added itself to the applier.</remarks>
internal interface IGroupStage
{
    /// <summary>When the stage needs a turn. Monotonic nanoseconds.</summary>
    long Deadline { get; }

    /// <summary>The group must take part in every turn.</summary>
    bool IsBusy => false;

    /// <summary>How many bytes of applied entries the log's cache must keep for the stage.</summary>
    int KeptBytes => 0;

    /// <summary>The highest index that may be applied now.</summary>
    ulong ApplyLimit => ulong.MaxValue;

    /// <summary>Whether to call <see cref="Screen"/>. Read once, when the group opens.</summary>
    bool Screens => false;

    /// <summary>On the caller's thread: refuses a command, or returns it for the next stage or the queue.</summary>
    ReadOnlySpan<byte> Screen(ReadOnlySpan<byte> command, scoped in EntryIdentity identity, out Refusal refusal) =>
        throw new NotSupportedException();

    /// <returns>False if the frame is not for this stage.</returns>
    bool TryReceive(in FrameHeader header, ReadOnlySpan<byte> body) => false;

    /// <summary>Runs before reads and proposals go to the driver. Returns true if any work was done.</summary>
    bool BeforeProposals() => false;

    /// <summary>Runs before the next batch can go to a worker.</summary>
    void BeforeApply()
    {
    }

    /// <summary>Returns the leading records to apply next, or none. A later stage may shorten them again.</summary>
    /// <param name="arePlain">All are commands without session or key.</param>
    ReadOnlySpan<byte> Take(ReadOnlySpan<byte> records, bool arePlain, scoped ref int count) => records;

    /// <summary>On the state machine's thread, before the batch. Not for one with its own storage.</summary>
    void Executing()
    {
    }

    /// <summary>On the state machine's thread: its state now reflects exactly <paramref name="last"/>.</summary>
    void Executed(ulong last)
    {
    }

    /// <summary>The state machine threw. Returns true if the stage has paused or stopped the group.</summary>
    bool TryHandle(Exception error, ulong lastIndex) => false;

    /// <summary>The batch's proposals have been completed.</summary>
    void Applied()
    {
    }

    /// <summary>Runs before a snapshot can trim the applied entries. Returns true if any work was done.</summary>
    bool AfterApply() => false;

    /// <summary>Runs after snapshots, even if the group has stopped in this turn.</summary>
    void EndTurn()
    {
    }

    /// <summary>Takes over a membership change that must wait for the stage, and later starts or refuses it.</summary>
    bool TryDeferChange(Action start, Action<Refusal> refuse) => false;

    /// <summary>Refuses waiting calls. May be repeated, and must not depend on the order of the stages.</summary>
    void Stop(Refusal refusal)
    {
    }
}
