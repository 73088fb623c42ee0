namespace CoreEngine;

/// <summary>The state with which one group of an <see cref="IGroupOwner"/> starts after a restore.</summary>
/// <param name="Id">The group's ID after the restore. It is a Raft group without keys or a lease.</param>
/// <param name="State">Writes what <see cref="IStateMachine.RestoreAsync"/> will read. It is called at most once,
/// before the next group is requested, and is not disposed.</param>
/// <param name="Digest">The <see cref="IStateMachine.StateDigest"/> after reading it.</param>
internal sealed record SavedGroup(uint Id, ISnapshot State, ulong Digest);
