using System;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Loop;

/// <summary>An optional feature of one group. The loop calls it per turn, never per entry.</summary>
/// <remarks>Shard's thread only, unless a member says otherwise. The methods from <see cref="TryReceive"/> to
/// <see cref="EndTurn"/> are listed in the order of a turn.</remarks>
internal interface IGroupStage
{
    /// <summary>When the stage needs a turn. Monotonic nanoseconds.</summary>
    long Deadline { get; }

    /// <summary>The group must take part in every turn.</summary>
    bool IsBusy => false;

    /// <summary>How many bytes of applied entries the log's cache must keep for the stage.</summary>
    int KeptBytes => 0;

    /// <summary>Whether to call <see cref="Screen"/>. Read once; only one of a group's stages may.</summary>
    bool Screens => false;

    /// <summary>On the caller's thread: returns what to queue for a command, unless it refuses it.</summary>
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

    /// <summary>Runs before a snapshot can trim the applied entries. Returns true if any work was done.</summary>
    bool AfterApply() => false;

    /// <summary>Runs after snapshots, even if the group has stopped in this turn.</summary>
    void EndTurn()
    {
    }

    /// <summary>Takes over a membership change that must wait for the stage, and later starts or refuses it.</summary>
    bool TryDeferChange(Action start, Action<Refusal> refuse) => false;

    /// <inheritdoc cref="IGroupDriver.Stop"/>
    void Stop(Refusal refusal)
    {
    }
}
