using System.Runtime.InteropServices;

namespace CoreEngine.Threading;

/// <summary>A long on its own cache lines, to prevent false sharing.</summary>
[StructLayout(LayoutKind.Explicit, Size = 256)]
internal struct PaddedLong
{
    [FieldOffset(128)]
    public long Value;
}
