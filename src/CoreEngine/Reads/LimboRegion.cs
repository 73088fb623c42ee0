using CoreEngine.Model;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Reads;

/// <summary>LeaseGuard's limbo region: inherited entries that a new leader does not know to be committed.</summary>
internal static class LimboRegion
{
    private const ulong EntriesMax = 4096;

    /// <summary>Returns true if an entry in the range may affect the key, or if that is unknown.</summary>
    internal static bool MayTouch(LogSuffix log, ulong first, ulong last, IKeyedMachine machine, ulong key)
    {
        if (first < log.FirstCached || last > log.LastIndex || last - first >= EntriesMax)
        {
            return true;
        }

        for (ulong index = first; index <= last; index++)
        {
            System.ReadOnlySpan<byte> record = log.Record(index);
            bool read = EntryCodec.TryRead(RecordHeader.Read(record), record, out Entry entry);
            Invariant.Holds(read);
            bool isOwn = (entry.Flags & EntryFlags.OwnMask) != 0
                || (entry.Flags & EntryFlags.Key) == EntryFlags.SessionControl;
            bool isPacked = (entry.Flags & EntryFlags.Packed) != 0;
            if (!isOwn && (isPacked || MayTouch(machine, entry.Payload, key)))
            {
                return true;
            }
        }

        return false;
    }

    private static bool MayTouch(IKeyedMachine machine, System.ReadOnlySpan<byte> command, ulong key)
    {
        try
        {
            return machine.MayTouch(command, key);
        }
        catch (System.Exception)
        {
            // True is always correct: the read waits for a full barrier.
            return true;
        }
    }
}
