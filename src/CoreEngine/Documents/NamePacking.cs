using System.Collections.Generic;
using System.Linq;
using System.Text;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Types;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Documents;

/// <summary>Decides when a partition's <see cref="DeletedNames"/> are packed. Belongs to whoever has the state.
/// </summary>
internal sealed class NamePacking
{
    private const int CommandNamesMax = 256;
    private const int TurnCommandsMax = 64;

    /// <summary>The deleted names that still have a register, by bucket.</summary>
    private readonly Dictionary<int, HashSet<string>> _loose = [];
    private readonly SortedSet<int> _due = [];
    private int _looseCount;
    private volatile bool _hasRuns;
    private bool _isLevelRequested;

    /// <summary>A bucket is packed at so many names. With 0, all replicas pack each name at once.</summary>
    internal int NamesMin { get; set; } = 8;

    /// <summary>Any thread: a name that has no register may have been used.</summary>
    internal bool HasRuns
    {
        get => _hasRuns;
        set => _hasRuns = value;
    }

    /// <summary>Any thread.</summary>
    internal static bool MayHavePacked(DocumentReplication document) => document.Machine.Directory is { } directory
        && (directory.Packing.HasRuns || document.Control.Configuration.Level >= FeatureLevels.PackedNames);

    internal void Track(string name, int bucket, bool isLoose)
    {
        if (!_loose.TryGetValue(bucket, out HashSet<string>? names))
        {
            if (!isLoose)
            {
                return;
            }

            names = _loose[bucket] = [];
        }

        int before = names.Count;
        _ = isLoose ? names.Add(name) : names.Remove(name);
        _looseCount += names.Count - before;
        _ = names.Count >= int.Max(1, NamesMin) ? _due.Add(bucket) : _due.Remove(bucket);
        if (names.Count == 0)
        {
            _ = _loose.Remove(bucket);
        }
    }

    /// <summary>Shard's thread. An older build would take a packed name for unused, so the level comes first.</summary>
    internal void Turn(DocumentReplication partition)
    {
        // Runs make each creation dearer, so the first waits until the buckets are half full on average.
        bool isWorthwhile = HasRuns || _looseCount >= NamesMin / 2 * DeletedNames.Buckets;
        if ((isWorthwhile && _due.Count > 0) || (HasRuns && !_isLevelRequested))
        {
            Pack(partition);
        }
    }

    private void Pack(DocumentReplication partition)
    {
        GroupRuntime control = partition.Control;
        if (!_isLevelRequested)
        {
            _isLevelRequested = true;
            control.Inbox.Post(() => control.Driver.RequestLevel(FeatureLevels.PackedNames), static _ => { });
        }

        bool mayWrite = partition.ControlClient is { MayWrite: true } && partition.Departure.Code == RefusalCode.None;
        if (!mayWrite || control.Configuration.Level < FeatureLevels.PackedNames)
        {
            return;
        }

        // Replicas that packed together would each add a run, so all but the first wait for more names.
        int rank = partition.Peers.Count(peer => peer.Id < partition.Loop.Shard.Replica);
        for (int proposed = 0; proposed < TurnCommandsMax && _due.Count > 0; _due.Remove(_due.Min))
        {
            if (_loose[_due.Min].Count < NamesMin * (rank + 1))
            {
                continue;
            }

            if (!partition.TryPropose(CommandFor(_due.Min).Written))
            {
                return;
            }

            proposed++;
        }
    }

    private ByteBuffer CommandFor(int bucket)
    {
        var names = new ByteBuffer();
        foreach (string name in _loose[bucket].Take(CommandNamesMax))
        {
            names.Bytes(Encoding.UTF8.GetBytes(name));
        }

        var command = new ByteBuffer();
        command.Byte((byte)DocumentCommand.Operations);
        DeletedNames.WritePack(command, bucket, names.Written);
        return command;
    }
}
