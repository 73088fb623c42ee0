namespace CoreEngine.Protocol;

/// <summary>Who wants a transfer. All but a caller's begin with a <see cref="Raft.SuccessorTrial"/>.</summary>
internal enum TransferKind : byte
{
    Requested,
    Automatic,

    /// <summary>The leader cannot do its work, so no preference may bring the group back soon.</summary>
    Stalled,
}
