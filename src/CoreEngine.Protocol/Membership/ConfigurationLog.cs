using System;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Membership;

/// <summary>
/// The configurations in a log. Each takes effect when it is appended, committed or not, and is undone if its entry is
/// truncated (Raft thesis, 4.1; Raft S27).
/// </summary>
/// <remarks>Never empty. Older configurations are dropped once a newer one is committed.</remarks>
internal sealed class ConfigurationLog
{
    private Configuration[] _items = [Configuration.None];

    /// <summary>The epoch that the base has replaced in the log; 0 if it is not known.</summary>
    private ulong _replacedEpoch;

    /// <summary>The configuration in effect.</summary>
    internal Configuration Latest => _items[^1];

    /// <summary>The oldest one kept, which is committed or the group's first.</summary>
    internal Configuration Base => _items[0];

    /// <summary>Oldest first.</summary>
    internal ReadOnlySpan<Configuration> All => _items;

    /// <summary>Makes the group's first configuration, or a snapshot's, the base. Keeps only newer ones.</summary>
    internal void SetBase(Configuration configuration)
    {
        int newer = 0;
        while (newer < _items.Length && _items[newer].Epoch <= configuration.Epoch)
        {
            newer++;
        }

        _replacedEpoch = configuration.Epoch == Base.Epoch ? _replacedEpoch : 0;
        _items = [configuration, .. _items.AsSpan(newer)];
    }

    /// <summary>Discards all configurations.</summary>
    internal void Forget() => _items = [Configuration.None];

    internal void Append(Configuration configuration)
    {
        if (_items.Length == 1 && configuration.Epoch <= Base.Epoch)
        {
            // The base is already newer if a log that lost its snapshot is being rewritten.
            return;
        }

        Invariant.Holds(configuration.Epoch > Latest.Epoch);
        _items = [.. _items, configuration];
    }

    /// <summary>Adds the configuration of a repaired entry (Raft S18).</summary>
    internal void Insert(Configuration configuration)
    {
        int at = 0;
        while (at < _items.Length && _items[at].Epoch < configuration.Epoch)
        {
            at++;
        }

        bool isKnown = at < _items.Length && _items[at].Epoch == configuration.Epoch;
        if (!isKnown && at > 0)
        {
            _items = [.. _items[..at], configuration, .. _items[at..]];
        }
    }

    /// <summary>The last configuration undone by truncation, or null. Lets checkers verify earlier quorums.</summary>
    internal Configuration? LastTruncated { get; private set; }

    /// <summary>Removes the configurations after <paramref name="index"/>, except the base.</summary>
    internal void TruncateTo(ulong index)
    {
        int kept = _items.Length;
        LastTruncated = Latest.Epoch > index && kept > 1 ? Latest : LastTruncated;
        while (kept > 1 && _items[kept - 1].Epoch > index)
        {
            kept--;
        }

        Keep(0, kept);
    }

    /// <summary>Drops the configurations before the latest one committed at <paramref name="index"/>.</summary>
    internal void Commit(ulong index)
    {
        int forgotten = 0;
        while (forgotten + 1 < _items.Length && _items[forgotten + 1].Epoch <= index)
        {
            forgotten++;
        }

        _replacedEpoch = forgotten == 0 ? _replacedEpoch : _items[forgotten - 1].Epoch;
        Keep(forgotten, _items.Length);
    }

    /// <summary>The configuration in effect for a log that ends at an index not below the base.</summary>
    internal Configuration At(ulong index)
    {
        int at = _items.Length - 1;
        while (at > 0 && _items[at].Epoch > index)
        {
            at--;
        }

        return _items[at];
    }

    /// <summary>The epoch in effect at an index; null if that precedes the last two committed configurations.</summary>
    internal ulong? EpochAt(ulong index) =>
        index >= Base.Epoch ? At(index).Epoch : _replacedEpoch != 0 && index >= _replacedEpoch ? _replacedEpoch : null;

    /// <summary>The configuration with this epoch; null if it is unknown or was dropped.</summary>
    internal Configuration? Find(ulong epoch)
    {
        foreach (Configuration item in _items)
        {
            if (item.Epoch == epoch)
            {
                return item;
            }
        }

        return null;
    }

    private void Keep(int first, int end)
    {
        if (end - first < _items.Length)
        {
            _items = _items[first..end];
        }
    }
}
