using System;

namespace CoreEngine.Threading;

/// <summary>The place that a thread has let go and keeps for what it proposes next: threads that resume hosts at the
/// same time would otherwise wait for each other at the list of free places.</summary>
/// <remarks>Only while a thread resumes hosts: see <see cref="Completions"/>. It counts as in use.</remarks>
internal sealed class ThreadSlotCache
{
    [ThreadStatic]
    private static ThreadSlotCache? _mine;

    private ISlotOwner? _owner;
    private int _slot;
    private bool _isOpen;

    /// <summary>This thread begins to resume hosts, and may keep a place.</summary>
    internal static void Open()
    {
        _mine ??= new ThreadSlotCache();
        _mine._isOpen = true;
    }

    /// <summary>This thread is through with its hosts.</summary>
    internal static void Close()
    {
        ThreadSlotCache mine = _mine!;
        mine._isOpen = false;
        ISlotOwner? owner = mine._owner;
        mine._owner = null;
        owner?.Release(mine._slot);
    }

    /// <summary>True when the place stays with this thread.</summary>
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

    /// <summary>This thread keeps a place of the group.</summary>
    internal static bool IsOf(ISlotOwner owner) => _mine?._owner == owner;

    /// <summary>The place of the group that was kept; negative when there is none.</summary>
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
