using System;
using System.Text;
using CoreEngine.Model;
using CoreEngine.Protocol.Releases;

namespace CoreEngine.Typed;

/// <summary>Identifies the compiled code of a state machine.</summary>
internal static class MachineBuild
{
    /// <inheritdoc cref="Release.Build"/>
    internal static ulong Of(IReleasedMachine machine)
    {
        Type type = machine.GetType();
        byte[] build = Encoding.UTF8.GetBytes($"{type} {type.Module.ModuleVersionId} {machine.Version}");
        return Release.Tag(Digest.Of(build).First);
    }
}
