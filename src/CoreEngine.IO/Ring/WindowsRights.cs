using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Runtime.Versioning;
using System.Security.AccessControl;
using System.Security.Principal;

namespace CoreEngine.IO.Ring;

/// <summary>The access control lists that stand for the modes 0600 and 0644.</summary>
/// <remarks>CoreEngine.Crypto compiles this file too.</remarks>
[SupportedOSPlatform("windows")]
internal static class WindowsRights
{
    /// <summary>The groups Everyone, Authenticated Users and Users.</summary>
    private static readonly string[] Everyone = ["S-1-1-0", "S-1-5-11", "S-1-5-32-545"];

    /// <summary>Admits only this user, the system and the administrators, whatever the parent allows.</summary>
    internal static T Private<T>()
        where T : FileSystemSecurity, new()
    {
        var security = new T();
        security.SetAccessRuleProtection(isProtected: true, preserveInheritance: false);
        InheritanceFlags children = security is DirectorySecurity
            ? InheritanceFlags.ContainerInherit | InheritanceFlags.ObjectInherit
            : InheritanceFlags.None;
        using var own = WindowsIdentity.GetCurrent();
        SecurityIdentifier[] owners =
        [
            own.User!, new(WellKnownSidType.LocalSystemSid, null), new(WellKnownSidType.BuiltinAdministratorsSid, null),
        ];
        foreach (SecurityIdentifier owner in owners)
        {
            security.AddAccessRule(
                new(owner, FileSystemRights.FullControl, children, PropagationFlags.None, AccessControlType.Allow));
        }

        return security;
    }

    /// <summary>An existing file keeps its rights.</summary>
    internal static FileStream Create(
        string path, FileMode mode, FileShare share, FileOptions options = default, bool isSecret = true)
    {
        FileSecurity security = Private<FileSecurity>();
        if (!isSecret)
        {
            var users = new SecurityIdentifier(WellKnownSidType.BuiltinUsersSid, null);
            security.AddAccessRule(new(users, FileSystemRights.Read, AccessControlType.Allow));
        }

        FileSystemRights access = FileSystemRights.Read | FileSystemRights.Write | FileSystemRights.Synchronize
            | (options.HasFlag(FileOptions.DeleteOnClose) ? FileSystemRights.Delete : default);
        return new FileInfo(path).Create(mode, access, share, 4096, options, security);
    }

    /// <summary>Keeps the rights of single users and of other groups, such as a backup's.</summary>
    internal static T WithoutEveryone<T>(T present)
        where T : FileSystemSecurity, new()
    {
        T security = Private<T>();
        foreach (FileSystemAccessRule rule in RulesOf(present).Where(static it => !AllowsEveryone(it)))
        {
            security.AddAccessRule((FileSystemAccessRule)security.AccessRuleFactory(
                rule.IdentityReference, (int)rule.FileSystemRights, isInherited: false, rule.InheritanceFlags,
                rule.PropagationFlags, rule.AccessControlType));
        }

        return security;
    }

    /// <summary>Whether every local user has one of these rights.</summary>
    internal static bool AdmitsAll(string file, FileSystemRights rights) =>
        RulesOf(new FileInfo(file).GetAccessControl())
            .Any(it => AllowsEveryone(it) && (it.FileSystemRights & rights) != 0);

    internal static string RemedyFor(string file) => $"icacls \"{file}\" /inheritance:r /grant:r "
        + $"\"{Environment.UserName}:F\" /remove:g *{string.Join(" *", Everyone)}";

    private static IEnumerable<FileSystemAccessRule> RulesOf(FileSystemSecurity security) => security
        .GetAccessRules(includeExplicit: true, includeInherited: true, typeof(SecurityIdentifier))
        .Cast<FileSystemAccessRule>();

    private static bool AllowsEveryone(FileSystemAccessRule rule) =>
        rule.AccessControlType == AccessControlType.Allow && Everyone.Contains(rule.IdentityReference.Value);
}
