namespace CoreEngine.Threading;

/// <summary>Lends slots that a <see cref="ThreadSlotCache"/> may cache.</summary>
internal interface ISlotOwner
{
    /// <summary>Any thread: frees a slot.</summary>
    void Release(int slot);
}
