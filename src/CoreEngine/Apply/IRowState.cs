using CoreEngine.Reads;

namespace CoreEngine.Apply;

/// <summary>The state of a class whose commands run only at the leader. Applying their changes runs no command, so it
/// happens on the shard's thread.</summary>
internal interface IRowState : IOffloadingMachine
{
    /// <summary>How many transactions have been applied.</summary>
    ulong Position { get; }

    /// <summary>The first transaction has been applied in part. A snapshot could still have a deterministic class's
    /// format, which has no place for the parts.</summary>
    bool IsBeginning { get; }

    /// <summary>It has rows, and no <see cref="Serve"/> is in effect.</summary>
    bool CanServe => false;

    /// <summary>Lets local reads use the current state from any thread, or with null no longer.</summary>
    void Serve(LocalPoint? point)
    {
    }

    /// <summary>The state machine has read a snapshot that was captured with this digest.</summary>
    void Restored(ulong digest)
    {
    }
}
