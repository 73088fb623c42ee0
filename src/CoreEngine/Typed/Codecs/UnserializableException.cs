using System;
using System.Diagnostics.CodeAnalysis;

namespace CoreEngine.Typed.Codecs;

/// <summary>JSON cannot carry a value. The message names the member and the remedy, and does not quote the runtime, so
/// a cached reply may hold it.</summary>
[SuppressMessage("Design", "CA1032", Justification = "it never leaves the engine")]
[SuppressMessage("Design", "CA1064", Justification = "it never leaves the engine")]
internal sealed class UnserializableException(string message) : Exception(message);
