using System.Threading;

namespace CoreEngine.Rpc;

/// <summary>Counts calls or bytes against a limit. Thread-safe and lock-free.</summary>
internal sealed class Quota
{
    private long _used;

    internal bool TryTake(int amount, int limit)
    {
        for (long used = Volatile.Read(ref _used); used + amount <= limit; used = Volatile.Read(ref _used))
        {
            if (Interlocked.CompareExchange(ref _used, used + amount, used) == used)
            {
                return true;
            }
        }

        return false;
    }

    internal void Release(int amount) => Interlocked.Add(ref _used, -amount);
}
