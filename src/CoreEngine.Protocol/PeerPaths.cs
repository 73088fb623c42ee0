namespace CoreEngine.Protocol;

/// <summary>A shard's <see cref="PeerPath"/> for each replica that it has dealt with.</summary>
/// <remarks>Shard's thread only, unless a member says otherwise.</remarks>
internal sealed class PeerPaths
{
    /// <summary>Replaced, never changed, so that other threads can search it.</summary>
    private PeerPath[] _paths = [];

    /// <summary>A replica's path, created on first use.</summary>
    internal PeerPath Of(uint replica)
    {
        if (Find(replica) is not { } path)
        {
            path = new PeerPath(replica);
            _paths = [.. _paths, path];
        }

        return path;
    }

    /// <summary>Any thread. See <see cref="PeerPath.RoundTripNs"/>.</summary>
    internal long RoundTripNs(uint replica) => Find(replica)?.RoundTripNs ?? 0;

    /// <summary>Any thread. See <see cref="PeerPath.BytesPerSecond"/>.</summary>
    internal long BytesPerSecond(uint replica) => Find(replica)?.BytesPerSecond ?? 0;

    /// <inheritdoc cref="PeerPath.Delivered"/>
    internal void Delivered(uint replica, long bytes, long nowNs) => Of(replica).Delivered(bytes, nowNs);

    private PeerPath? Find(uint replica)
    {
        foreach (PeerPath path in _paths)
        {
            if (path.Replica == replica)
            {
                return path;
            }
        }

        return null;
    }
}
