using System.Runtime.InteropServices;

namespace CoreEngine.Typed;

/// <summary>What a typed state machine writes for each command.</summary>
/// <remarks>Proposers on other cores read the state machine's fields for each call. The padding keeps these writes off
/// their cache lines.</remarks>
[StructLayout(LayoutKind.Explicit)]
internal sealed class ApplyCursor
{
    [FieldOffset(64)]
    internal long CommandBytes;

    [FieldOffset(72)]
    internal long AllocatedBytes;

    [FieldOffset(80)]
    internal CommandContext? Current;

    [FieldOffset(192)]
    internal long Padding;
}
