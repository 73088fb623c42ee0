using System.Threading;
using CoreEngine.IO.Ring;

namespace CoreEngine.Snapshots;

/// <summary>Wakes the shard from a worker. Safe after shutdown, which a snapshot stream may outlive.</summary>
internal sealed class ShardWaker(IIoRing ring)
{
    private readonly Lock _lock = new();
    private bool _isMuted;

    /// <summary>Any thread.</summary>
    internal void Wake()
    {
        lock (_lock)
        {
            if (!_isMuted)
            {
                ring.Wake();
            }
        }
    }

    /// <summary>Ignores later wake-ups, because the shard has shut down.</summary>
    internal void Mute()
    {
        lock (_lock)
        {
            _isMuted = true;
        }
    }
}
