using System;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;

[assembly: DefaultDllImportSearchPaths(DllImportSearchPath.AssemblyDirectory | DllImportSearchPath.SafeDirectories)]

namespace CoreEngine.Crypto.Frost;

/// <summary>The group arithmetic of the libsodium that NSec ships. These functions need no initialization.</summary>
/// <remarks>Every span is a whole <see cref="Scalar"/> or <see cref="Point"/>, except for one 64-byte hash.</remarks>
[SuppressMessage("Security", "CA5393", Justification = "A published application has libsodium in its directory.")]
internal static partial class Sodium
{
    private const string Library = "libsodium";

    [LibraryImport(Library, EntryPoint = "crypto_core_ed25519_scalar_reduce")]
    internal static partial void Reduce(Span<byte> result, ReadOnlySpan<byte> hash);

    [LibraryImport(Library, EntryPoint = "crypto_core_ed25519_scalar_add")]
    internal static partial void Add(Span<byte> result, ReadOnlySpan<byte> left, ReadOnlySpan<byte> right);

    [LibraryImport(Library, EntryPoint = "crypto_core_ed25519_scalar_sub")]
    internal static partial void Subtract(Span<byte> result, ReadOnlySpan<byte> left, ReadOnlySpan<byte> right);

    [LibraryImport(Library, EntryPoint = "crypto_core_ed25519_scalar_mul")]
    internal static partial void Multiply(Span<byte> result, ReadOnlySpan<byte> left, ReadOnlySpan<byte> right);

    [LibraryImport(Library, EntryPoint = "crypto_core_ed25519_scalar_invert")]
    internal static partial int Invert(Span<byte> result, ReadOnlySpan<byte> scalar);

    [LibraryImport(Library, EntryPoint = "crypto_core_ed25519_is_valid_point")]
    internal static partial int IsValidPoint(ReadOnlySpan<byte> point);

    [LibraryImport(Library, EntryPoint = "crypto_core_ed25519_add")]
    internal static partial int AddPoints(Span<byte> result, ReadOnlySpan<byte> left, ReadOnlySpan<byte> right);

    [LibraryImport(Library, EntryPoint = "crypto_scalarmult_ed25519_noclamp")]
    internal static partial int MultiplyPoint(Span<byte> result, ReadOnlySpan<byte> scalar, ReadOnlySpan<byte> point);

    [LibraryImport(Library, EntryPoint = "crypto_scalarmult_ed25519_base_noclamp")]
    internal static partial int MultiplyGenerator(Span<byte> result, ReadOnlySpan<byte> scalar);
}
