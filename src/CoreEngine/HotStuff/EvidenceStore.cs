using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Model.Signing;

namespace CoreEngine.HotStuff;

/// <summary>Keeps the newest evidence in the log, one record per key, kind and epoch.</summary>
/// <remarks>A record holds exported evidence. Its term field is a serial number and its index field a slot.</remarks>
internal sealed class EvidenceStore
{
    private const int Slots = 256;

    private readonly Dictionary<ulong, (ulong Serial, byte[] Bytes)> _replayed = [];
    private volatile Evidence[] _all = [];
    private ulong _serial;

    /// <summary>Oldest first. Any thread.</summary>
    internal IReadOnlyList<Evidence> All => [.. _all];

    internal bool Accuses(VerifyingKey key)
    {
        foreach (Evidence evidence in _all)
        {
            if (evidence.Key.Key == key)
            {
                return true;
            }
        }

        return false;
    }

    internal void Replay(in RecordHeader header, ReadOnlySpan<byte> record)
    {
        _serial = ulong.Max(_serial, header.Term);
        _replayed[header.Index % Slots] = (header.Term, record.Slice(RecordHeader.Bytes, header.BodyLength).ToArray());
    }

    /// <summary>Verifies the replayed records, once the group's signature scheme is known.</summary>
    internal void Open(ISignatureScheme scheme)
    {
        IEnumerable<Evidence?> stored =
            _replayed.Values.OrderBy(static item => item.Serial).Select(item => Evidence.Read(item.Bytes, scheme));
        _all = [.. _all, .. stored.OfType<Evidence>()];
        _replayed.Clear();
    }

    internal void Add(LogWrites writes, Evidence evidence)
    {
        if (!_all.Any(old => (old.Key, old.Kind, old.Epoch) == (evidence.Key, evidence.Kind, evidence.Epoch)))
        {
            _serial = unchecked(_serial + 1);
            _ = writes.Record(RecordType.Evidence, _serial % Slots, _serial, evidence.ToBytes());
            _all = [.. _all.TakeLast(Slots - 1), evidence];
        }
    }
}
