using System;
using System.Runtime.InteropServices;
using Xunit;

namespace CoreEngine.TestSupport;

/// <summary>Makes sockets that belong to the user nobody. Only root can.</summary>
public static class OtherUser
{
    public const int Id = 65534;

    /// <summary>Linux gives a socket the file system user of the thread that creates or accepts it.</summary>
    public static T Run<T>(Func<T> create)
    {
        int own = SetUser(Id);
        try
        {
            return create();
        }
        finally
        {
            _ = SetUser(own);
        }
    }

    [DllImport("libc", EntryPoint = "setfsuid")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static extern int SetUser(int user);
}

[AttributeUsage(AttributeTargets.Method)]
public sealed class RootFactAttribute : FactAttribute
{
    public RootFactAttribute() =>
        Skip = OperatingSystem.IsLinux() && Environment.IsPrivilegedProcess ? null : "only root can change its user";
}
