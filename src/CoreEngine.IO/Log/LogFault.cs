using System.Globalization;

namespace CoreEngine.IO.Log;

/// <summary>Why the log stopped. The disk's contents are unknown, so nothing is retried or acknowledged.</summary>
/// <param name="Errno">The system error; <see cref="Ring.Errno.Io"/> for a short write.</param>
/// <param name="Offset">The byte offset in the file.</param>
internal sealed record LogFault(int Errno, string File, long Offset, string Operation)
{
    public override string ToString() => string.Create(
        CultureInfo.InvariantCulture,
        $"{Operation} of {File} at byte {Offset} failed ({Ring.Errno.Text(Errno)}). ")
        + "The log stopped; restart the replica to recover from the disk.";
}
