using System.Buffers;

namespace CoreEngine.Protocol.Crdt;

/// <summary>The buffers of all event and edit logs. A stable cut frees a second's worth of them at once, which is too
/// much for each document to keep.</summary>
internal static class LogBuffers
{
    /// <summary>The only size that is pooled.</summary>
    internal const int PooledBytes = 16 * 1024;

    private const int PooledMax = 2048;
    private const long IdleMs = 3000;

    /// <summary>Fewer buffers are not worth a new pool.</summary>
    private const int ReleasedMin = 64;

    private static ArrayPool<byte> _pool = ArrayPool<byte>.Create(PooledBytes, PooledMax);

    // These three only estimate, so a lost update is harmless.
    private static int _pooled;
    private static bool _isUsed;
    private static long _usedAtMs;

    /// <summary>A buffer of exactly this length, with arbitrary contents.</summary>
    internal static byte[] Rent(int length)
    {
        if (length != PooledBytes)
        {
            return new byte[length];
        }

        _isUsed = true;
        _pooled = int.Max(0, _pooled - 1);
        return _pool.Rent(length);
    }

    /// <summary>Nothing may refer to the buffer afterwards.</summary>
    internal static void Return(byte[] buffer)
    {
        if (buffer.Length == PooledBytes)
        {
            _pooled = int.Min(PooledMax, _pooled + 1);
            _pool.Return(buffer);
        }
    }

    /// <summary>Called periodically. Frees what a burst of changes has left in the pool.</summary>
    internal static void ReleaseIfIdle(long nowMs)
    {
        if (_isUsed)
        {
            _isUsed = false;
            _usedAtMs = nowMs;
        }
        else if (_pooled >= ReleasedMin && nowMs - _usedAtMs >= IdleMs)
        {
            _pooled = 0;
            _pool = ArrayPool<byte>.Create(PooledBytes, PooledMax);
        }
    }
}
