using System.ComponentModel;

namespace CoreEngine.Model;

/// <summary>What a <see cref="RecordType.Repair"/> record says.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class RepairFlags
{
    /// <summary>Copies of the lost entries from its index to its term follow, in the same append.</summary>
    public const ushort Copies = 0;

    /// <summary>
    /// A leader has confirmed: nothing is missing any more that was lost, by name and all, at the places of the log
    /// that the body lists, as pairs of <c>u64 lsn | u64 endLsn</c>. Of what is damaged later it says nothing.
    /// </summary>
    public const ushort Settled = 1;

    /// <summary>
    /// What stood behind its index could not be told from what was void: the log goes on from there. Its term is the
    /// greatest number, so that it is known when only its name is left.
    /// </summary>
    public const ushort Cut = 2;

    /// <summary>The group begins here: whatever is lost before is not its own.</summary>
    public const ushort Begun = 3;

    /// <summary>
    /// The copies that follow replace entries whose segments will be deleted. Its index is 0 and its term is theirs,
    /// so that they can be identified and repaired if they become unreadable.
    /// </summary>
    internal const ushort Relocated = 4;
}
