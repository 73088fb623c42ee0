namespace CoreEngine.Model;

/// <summary>The kinds of <see cref="RecordType.Repair"/> record.</summary>
internal static class RepairFlags
{
    /// <summary>Copies of lost entries follow in the same append. The index and term fields hold their range.</summary>
    public const ushort Copies = 0;

    /// <summary>
    /// A leader has confirmed that nothing is still missing from the unidentifiable records in the log ranges that the
    /// body lists, as pairs of <c>u64 lsn | u64 endLsn</c>. Later corruption is not covered.
    /// </summary>
    public const ushort Settled = 1;

    /// <summary>
    /// The log continues from the record's index, because later entries could not be distinguished from truncated ones.
    /// Its term is the maximum value, so that index and term alone identify it if the record is corrupt.
    /// </summary>
    public const ushort Cut = 2;

    /// <summary>The group starts here, so records lost before this point are not its own.</summary>
    public const ushort Begun = 3;

    /// <summary>
    /// The copies that follow replace entries whose segments will be deleted. Its index is 0 and its term is theirs,
    /// so that they can be identified and repaired if they become unreadable.
    /// </summary>
    internal const ushort Relocated = 4;
}
