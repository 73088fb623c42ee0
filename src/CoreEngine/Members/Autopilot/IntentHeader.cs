using CoreEngine.IO.Transport;
using CoreEngine.Protocol;

namespace CoreEngine.Members.Autopilot;

/// <summary>Names the fields that an <see cref="Intent"/> takes in a frame's header.</summary>
/// <param name="Replicas">The sender's setting.</param>
/// <param name="Excludes">The sender's cluster has formed without the receiver's incarnation.</param>
/// <param name="HoldsBackup">The sender was restored, and no group has formed on it.</param>
internal readonly record struct IntentHeader(
    ulong SenderIncarnation, ulong ReceiverIncarnation, ulong Replicas, bool Asks, bool Excludes, bool HoldsBackup)
{
    private const ushort AsksFlag = 1;
    private const ushort ExcludesFlag = 2;
    private const ushort BackupFlag = 4;

    internal static IntentHeader Of(in FrameHeader frame) => new(
        frame.Correlation,
        frame.Term,
        frame.Sequence,
        (frame.Flags & AsksFlag) != 0,
        (frame.Flags & ExcludesFlag) != 0,
        (frame.Flags & BackupFlag) != 0);

    internal FrameHeader ToFrame(uint from, uint to)
    {
        ushort flags = (ushort)((Asks ? AsksFlag : 0) | (Excludes ? ExcludesFlag : 0) | (HoldsBackup ? BackupFlag : 0));
        return new((byte)MessageType.Intent, flags, 0, from, to, ReceiverIncarnation, Replicas, SenderIncarnation);
    }
}
