using System.Runtime.InteropServices;

namespace CoreEngine.Threading;

/// <summary>A number on cache lines of its own: who writes it does not disturb those who read what stands beside it.
/// </summary>
[StructLayout(LayoutKind.Explicit, Size = 256)]
internal struct PaddedLong
{
    [FieldOffset(128)]
    public long Value;
}
