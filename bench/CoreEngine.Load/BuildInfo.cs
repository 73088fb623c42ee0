using System;
using System.Reflection;

namespace CoreEngine.Load;

internal static class BuildInfo
{
    /// <summary>The commit that this program was built from.</summary>
    internal static string Commit()
    {
        string version = Assembly.GetEntryAssembly()?
            .GetCustomAttribute<AssemblyInformationalVersionAttribute>()?.InformationalVersion ?? "unknown";
        int plus = version.IndexOf('+', StringComparison.Ordinal);
        return plus < 0 ? version : version[(plus + 1)..];
    }
}
