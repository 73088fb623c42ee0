namespace CoreEngine.Recipes.Storage;

/// <summary>What this replica's copy of a group has done since it was opened. It is not replicated state.</summary>
/// <remarks>Only the state machine's thread writes it, and any thread may read it.</remarks>
internal sealed class StoreCounters
{
    internal long Reads { get; set; }

    internal long Writes { get; set; }

    internal long Conflicts { get; private set; }

    internal long LockWaits { get; private set; }

    internal StoreReply Count(StoreReply reply)
    {
        bool isConflict =
            reply is { Status: StoreStatus.Conflict } or { Decisions: [{ Status: StoreStatus.Conflict }] };
        Conflicts += isConflict ? 1 : 0;
        LockWaits += reply.Status == StoreStatus.Locked ? 1 : 0;
        return reply;
    }
}
