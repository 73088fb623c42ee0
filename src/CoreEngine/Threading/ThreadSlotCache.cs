using System;

namespace CoreEngine.Threading;

/// <summary>Keeps the slot that a thread freed last for its next proposal, to avoid contention on the pool.</summary>
/// <remarks>
/// Active only while the thread resumes callers (<see cref="Completions"/>). The slot counts as in use.
/// </remarks>
internal sealed class ThreadSlotCache
{
    [ThreadStatic]
    private static ThreadSlotCache? _mine;

    private ISlotOwner? _owner;
    private int _slot;
    private bool _isOpen;

    /// <summary>Enables this thread's cache.</summary>
    internal static void Open()
    {
        _mine ??= new ThreadSlotCache();
        _mine._isOpen = true;
    }

    /// <summary>Disables this thread's cache and releases its slot.</summary>
    internal static void Close()
    {
        ThreadSlotCache mine = _mine!;
        mine._isOpen = false;
        ISlotOwner? owner = mine._owner;
        mine._owner = null;
        owner?.Release(mine._slot);
    }

    /// <summary>Returns true if the slot was cached.</summary>
    internal static bool TryKeep(ISlotOwner owner, int slot)
    {
        if (_mine is not { _isOpen: true, _owner: null } mine)
        {
            return false;
        }

        mine._owner = owner;
        mine._slot = slot;
        return true;
    }

    /// <summary>Whether this thread has cached one of the owner's slots.</summary>
    internal static bool IsOf(ISlotOwner owner) => _mine?._owner == owner;

    /// <summary>Takes the owner's cached slot; negative if there is none.</summary>
    internal static int Take(ISlotOwner owner)
    {
        if (_mine is not { } mine || mine._owner != owner)
        {
            return -1;
        }

        mine._owner = null;
        return mine._slot;
    }
}
